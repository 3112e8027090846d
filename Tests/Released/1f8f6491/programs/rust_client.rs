//! Documents, search, types, validators and transactions on the Rust client: rust_client PORT.
//! The node has no users. The program panics where a result is wrong.

use nexadb::model::{Collation, TextIndex};
use nexadb::{doc, Client, Collection, Document, Error, ErrorKind, Result, Value, Vector};
use nexadb::{Decimal, ObjectId, Uuid, WriteModel};

#[derive(serde::Serialize, serde::Deserialize)]
struct Ware {
    #[serde(rename = "_id")]
    key: String,
    title: String,
    stock: u32,
    loc: [f64; 2],
    vector: Vector,
}

fn ware(key: &str, title: &str, loc: [f64; 2], vector: [f32; 2]) -> Ware {
    Ware { key: key.into(), title: title.into(), stock: 5, loc, vector: Vector(vector.into()) }
}

async fn documents(wares: &Collection<Ware>) -> Result<()> {
    wares.insert(&ware("mug", "Red mug", [12.5, 41.9], [1.0, 0.0])).await?;
    wares.insert_many([ware("pot", "Blue teapot", [14.5, 40.7], [0.0, 1.0])]).await?;
    wares.update("pot", doc! {"$inc": {"stock": 3}}).await?;
    assert!(wares.get("cup").await?.is_none());
    let mut cursor = wares.find(doc! {}).sort(doc! {"stock": -1}).await?;
    assert_eq!(cursor.try_next().await?.unwrap().key, "pot");
    let stages = [doc! {"$group": {"_id": null, "total": {"$sum": "$stock"}}}];
    let rows: Vec<Document> = wares.aggregate(stages).to_vec().await?;
    assert_eq!(rows[0]["total"].as_i64(), Some(13));
    Ok(())
}

async fn search(wares: &Collection<Ware>) -> Result<()> {
    let caseless = || Collation { locale: "en".into(), strength: Some(2), ..Default::default() };
    wares.create_index(doc! {"title": 1}).unique(true).collation(caseless()).await?;
    wares.create_index(doc! {"title": "text"}).text(TextIndex::default()).await?;
    wares.create_index(doc! {"loc": "2dsphere"}).await?;
    let refusal = wares.insert(&ware("cup", "RED MUG", [0.0; 2], [1.0; 2])).await.unwrap_err();
    assert_eq!(refusal.kind(), ErrorKind::DuplicateKey);
    assert_eq!(wares.count(doc! {"title": "red MUG"}).collation(caseless()).await?, 1);
    assert_eq!(wares.vector_search(&[0.9, 0.1]).limit(1).await?[0].id, "mug");
    assert_eq!(wares.text_search("teapots").await?[0].document.stock, 8);
    assert_eq!(wares.hybrid_search("mugs", &[1.0, 0.0]).await?[0].id, "mug");
    assert_eq!(wares.find(doc! {"loc": {"$nearSphere": [14, 41]}}).to_vec().await?[0].key, "pot");
    Ok(())
}

async fn order(client: &Client) -> Result<String> {
    client
        .transaction()
        .run(|tx| async move {
            tx.collection::<Ware>("wares").update("pot", doc! {"$inc": {"stock": -1}}).await?;
            Ok::<_, Error>(tx.collection("orders").insert(&doc! {"_id": "only"}).await?)
        })
        .await
}

async fn transactions(client: &Client, wares: &Collection<Ware>) -> Result<()> {
    let mut changes = wares.watch().await?;
    assert_eq!(order(client).await?, "only");
    assert_eq!(order(client).await.unwrap_err().kind(), ErrorKind::DuplicateKey);
    assert_eq!(changes.try_next().await?.unwrap().key.as_deref(), Some("pot"));
    assert_eq!(wares.get("pot").await?.unwrap().stock, 7);
    Ok(())
}

async fn types(client: &Client) -> Result<()> {
    let typed = client.collection::<Document>("typed");
    typed.create().validator(doc! {"$jsonSchema": {"required": ["price"]}}).await?;
    let refusal = typed.insert(&doc! {}).await.unwrap_err();
    assert_eq!(refusal.details()["rule"].as_str(), Some("required"));
    let price: Value = "19.90".parse::<Decimal>().unwrap().into();
    let keys: [Value; 4] = [7.into(), "7".into(), Uuid([7; 16]).into(), ObjectId([7; 12]).into()];
    for key in keys {
        let document = doc! {"_id": key.clone(), "price": price.clone()};
        let result = typed.bulk_write([WriteModel::insert_one(&document)]).await.unwrap();
        assert_eq!(result.inserted_ids.len(), 1);
        let found = typed.get(&key).await?.unwrap();
        assert_eq!((&found["_id"], &found["price"]), (&key, &price));
    }
    typed.rename("renamed").await?;
    let options = client.collection::<Document>("renamed").describe().await?;
    assert_eq!(options["validation_level"].as_str(), Some("strict"));
    Ok(())
}

#[tokio::main]
async fn main() -> Result<()> {
    let port = std::env::args().nth(1).unwrap();
    let client = Client::connect(&format!("nexadb://127.0.0.1:{port}")).await?;
    let wares = client.collection("wares");
    documents(&wares).await?;
    search(&wares).await?;
    transactions(&client, &wares).await?;
    types(&client).await
}

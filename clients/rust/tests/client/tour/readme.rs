use nexadb::model::{TextIndex, VectorIndex};
use nexadb::{doc, Client, Document, Error, ErrorKind, Operation, Vector};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
struct Product {
    #[serde(rename = "_id")]
    key: String,
    title: String,
    stock: u32,
    vector: Vector,
}

pub async fn tour(client: &Client) -> nexadb::Result<()> {
    let products = client.collection::<Product>("products");
    let product = |key: &str, title: &str, vector: [f32; 2]| Product {
        key: key.into(),
        title: title.into(),
        stock: 5,
        vector: Vector(vector.into()),
    };

    // Documents. A method returns a builder: set options, then await it.
    let mug = product("mug", "A red mug", [1.0, 0.0]);
    products.insert(&mug).await?;
    products.insert_many([product("pot", "A blue teapot", [0.0, 1.0])]).await?;
    products.update("pot", doc! {"$inc": {"stock": 2}}).await?;
    assert_eq!(products.get("pot").await?.map(|pot| pot.stock), Some(7));
    assert_eq!(products.insert(&mug).await.unwrap_err().kind(), ErrorKind::DuplicateKey);

    // Indexes and queries. A cursor is a `Stream`; `to_vec` returns everything at once.
    products.create_index(doc! {"stock": 1}).await?;
    let mut cursor = products.find(doc! {"stock": {"$gt": 0}}).sort(doc! {"stock": -1}).await?;
    while let Some(product) = cursor.try_next().await? {
        println!("{}: {}", product.title, product.stock);
    }
    let stages = [doc! {"$group": {"_id": null, "total": {"$sum": "$stock"}}}];
    let rows: Vec<Document> = products.aggregate(stages).to_vec().await?;
    assert_eq!(rows[0]["total"].as_i64(), Some(12));

    // Vector, text and hybrid search.
    products.create_index(doc! {"vector": 1}).vector(VectorIndex::default()).await?;
    products.create_index(doc! {"title": "text"}).text(TextIndex::default()).await?;
    assert_eq!(products.vector_search(&[0.9, 0.1]).limit(1).await?[0].id, "mug");
    assert_eq!(products.text_search("teapots").await?[0].document.stock, 7);
    assert_eq!(products.hybrid_search("mug", &[1.0, 0.0]).await?[0].id, "mug");

    // A change stream reports every later write, and resumes after a failover.
    let mut changes = products.watch().await?;
    let sell = Operation::update("mug", doc! {"$inc": {"stock": -1}});
    products.batch([sell.guard(doc! {"stock": {"$gte": 1}})]).await?;
    assert_eq!(changes.try_next().await?.and_then(|event| event.key).as_deref(), Some("mug"));

    // A transaction runs again after a conflict or a failover, and commits once.
    let order = client
        .transaction()
        .run(|tx| async move {
            let products = tx.collection::<Product>("products");
            products.update("pot", doc! {"$inc": {"stock": -1}}).await?;
            let key = tx.collection("orders").insert(&doc! {"product": "pot"}).await?;
            Ok::<_, Error>(key)
        })
        .await?;

    // A bulk writer loads any number of documents, and a pipeline reads many at once.
    let orders = client.collection::<Document>("orders");
    let mut writer = orders.bulk_writer();
    for number in 0..2500 {
        writer.insert(&doc! {"_id": format!("order-{number}"), "product": "mug"}).await?;
    }
    writer.flush().await?;
    for order in orders.pipeline().get(&order).get("order-7").execute().await? {
        assert!(order?.is_some());
    }
    Ok(())
}

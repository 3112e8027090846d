//! Covered queries, read concerns and generated keys on the Rust client: rust_client PORT.
//! The node has no users. The program panics where a result is wrong.

use nexadb::model::ReadConcern;
use nexadb::{doc, Client, ObjectId, Result, Uuid};

#[derive(serde::Serialize, serde::Deserialize)]
struct Sale {
    #[serde(rename = "_id")]
    key: Option<ObjectId>,
    store: u32,
    receipt: Uuid,
}

#[tokio::main]
async fn main() -> Result<()> {
    let port = std::env::args().nth(1).unwrap();
    let client = Client::connect(&format!("nexadb://127.0.0.1:{port}/?readConcern=local")).await?;
    let sales = client.collection::<Sale>("sales");
    let (key, receipt) = (ObjectId::generate(), Uuid::generate());
    sales.insert(&Sale { key: Some(key), store: 1, receipt }).await?;
    let stored = sales.insert_and_get(&Sale { key: None, store: 2, receipt }).await?;
    assert!(stored.key.is_some_and(|generated| generated != key));
    assert_eq!(sales.count(doc! {"receipt": receipt}).read_concern(ReadConcern::NodeDefault).await?, 2);

    sales.create_index(doc! {"store": 1}).await?;
    let query = sales.find(doc! {"store": 1}).projection(doc! {"store": 1}).hint("store_1");
    let explained = query.explain().await?;
    assert_eq!(explained["plan"]["covered"].as_bool(), Some(true));
    assert_eq!(explained["documents_examined"].as_i64(), Some(0));
    Ok(())
}

//! Collations of queries, writes and indexes.

use nexadb::model::Collation;
use nexadb::{doc, Document, ErrorKind, WriteModel};

use crate::support::collection;

fn caseless() -> Collation {
    Collation { locale: "en".into(), strength: Some(2), ..Default::default() }
}

#[tokio::test]
async fn a_collation_ignores_case() {
    let c = collection::<Document>();
    let index = c.create_index(doc! {"email": 1}).unique(true).collation(caseless()).await.unwrap();
    assert_eq!(index.collation, Some(caseless()));
    c.insert(&doc! {"email": "Ann@x"}).await.unwrap();
    let duplicate = c.insert(&doc! {"email": "ann@X"}).await.unwrap_err();
    assert_eq!(duplicate.kind(), ErrorKind::DuplicateKey);
    let filter = || doc! {"email": "ANN@X"};
    assert_eq!(c.count(filter()).await.unwrap(), 0);
    assert_eq!(c.count(filter()).collation(caseless()).await.unwrap(), 1);
    assert_eq!(c.find(filter()).collation(caseless()).to_vec().await.unwrap().len(), 1);
    let delete = WriteModel::delete_many(filter()).collation(caseless());
    assert_eq!(c.bulk_write([delete]).await.unwrap().deleted, 1);
}

//! Runs the tour of the README, which `tour/readme.rs` repeats word for word.

use crate::support::{root, NODE};

mod readme;

#[tokio::test]
async fn the_tour_of_the_readme_runs() {
    let page = std::fs::read_to_string(root().join("clients/rust/README.md")).unwrap();
    assert!(page.contains(&format!("```rust\n{}```", include_str!("tour/readme.rs"))));
    let client = nexadb::Client::connect(&format!("nexadb://{}/tour", NODE.address)).await;
    readme::tour(&client.unwrap()).await.unwrap();
}

//! Measures reads on one thread, which leaves the other cores to the node. See `run.sh`.

use std::error::Error;
use std::sync::Arc;
use std::time::{Duration, Instant};

use nexadb::{Client, Collection};
use tokio::task::JoinSet;

const KEY_COUNT: usize = 10_000;
const PIPELINES: usize = 4;
const PIPELINE_DEPTH: usize = 256;
const CALLERS: usize = 256;

type Failure = Box<dyn Error + Send + Sync>;

#[derive(serde::Deserialize)]
struct Record {
    #[serde(rename = "_id")]
    key: String,
}

/// One task's share of a measurement. Its methods return the number of reads.
struct Reader {
    records: Collection<Record>,
    keys: Arc<[String]>,
    first_key: usize,
    end: Instant,
}

impl Reader {
    fn keys(&self) -> impl Iterator<Item = &String> {
        self.keys.iter().cycle().skip(self.first_key)
    }

    async fn pipelined(self) -> Result<usize, Failure> {
        let (mut pipeline, mut keys, mut count) = (self.records.pipeline(), self.keys(), 0);
        while Instant::now() < self.end {
            pipeline.clear();
            for key in keys.by_ref().take(PIPELINE_DEPTH) {
                pipeline.get(key);
            }
            if pipeline.execute().await?.raw().flatten().count() != PIPELINE_DEPTH {
                return Err("a document is missing".into());
            }
            count += PIPELINE_DEPTH;
        }
        Ok(count)
    }

    async fn concurrent(self) -> Result<usize, Failure> {
        let (mut keys, mut count) = (self.keys(), 0);
        while let Some(key) = keys.next().filter(|_| Instant::now() < self.end) {
            if self.records.get(key).await?.is_none_or(|record| record.key != *key) {
                return Err(format!("the document {key} is missing or wrong").into());
            }
            count += 1;
        }
        Ok(count)
    }
}

async fn reads_per_second(
    client: &Client,
    time: Duration,
    is_pipelined: bool,
) -> Result<u64, Failure> {
    let keys: Arc<[String]> = (0..KEY_COUNT).map(|number| format!("k{number}")).collect();
    let task_count = if is_pipelined { PIPELINES } else { CALLERS };
    let (started, mut tasks, mut total) = (Instant::now(), JoinSet::new(), 0);
    for task in 0..task_count {
        let (records, first_key) = (client.collection("bench"), task * KEY_COUNT / task_count);
        let reader = Reader { records, keys: keys.clone(), first_key, end: started + time };
        match is_pipelined {
            true => tasks.spawn(reader.pipelined()),
            false => tasks.spawn(reader.concurrent()),
        };
    }
    while let Some(count) = tasks.join_next().await {
        total += count??;
    }
    Ok((total as f64 / started.elapsed().as_secs_f64()) as u64)
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Failure> {
    let [_, address, seconds] = &Vec::from_iter(std::env::args())[..] else {
        return Err("usage: run.sh ADDRESS SECONDS".into());
    };
    let time = Duration::try_from_secs_f64(seconds.parse()?)?;
    let scheme = if address.contains("://") { "" } else { "nexadb://" };
    let client = Client::connect(&format!("{scheme}{address}")).await?;
    let pipelined = reads_per_second(&client, time, true).await?;
    let concurrent = reads_per_second(&client, time, false).await?;
    println!(r#"{{"pipelined_reads_per_s": {pipelined}, "concurrent_reads_per_s": {concurrent}}}"#);
    Ok(())
}

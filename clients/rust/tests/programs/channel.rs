//! The test program for ingest channels; see "The test program" in `clients/conformance/README.md`.

use std::process::ExitCode;
use std::time::Instant;

use nexadb::{doc, Client, Document, ErrorKind, ObjectId, Operation, Result};

#[derive(serde::Serialize)]
struct Click {
    n: u64,
    kind: &'static str,
    user: String,
    text: String,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let result = match (&words[..], words.last().and_then(|count| count.parse().ok())) {
        (["write", uri, name, _], Some(count)) => write(uri, name, count).await,
        (["rate", uri, kind @ ("plain" | "channel"), _], Some(count)) => {
            rate(uri, *kind == "plain", count).await
        }
        _ => {
            eprintln!("usage: write URI NAME COUNT | rate URI plain|channel COUNT");
            return ExitCode::FAILURE;
        }
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) if error.kind() == ErrorKind::ChannelFenced => {
            println!("fenced");
            ExitCode::from(3)
        }
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

async fn write(uri: &str, name: &str, count: u64) -> Result<()> {
    let events = Client::connect(uri).await?.collection::<Document>("events");
    let mut channel =
        events.channel(name).dead_letters("rejects").batch_limits(30, 1 << 20).await?;
    let offset: u64 = channel.offset().map_or(0, |it| it.parse().expect("a decimal offset"));
    println!("opened {offset}");
    let increment = |key: &str, by: u64| {
        Operation::update(key, doc! {"$inc": {"sum": by}}).collection("totals")
    };
    for n in offset + 1..=count {
        channel.insert(&doc! {"channel": name, "n": n})?;
        channel.write(increment(&format!("{name}-{}", n % 7), n).upsert(true))?;
        if n % 50 == 0 {
            channel.write(increment("absent", 1))?;
        }
        channel.advance(&n.to_string()).await?;
    }
    channel.close().await?;
    println!("done");
    Ok(())
}

async fn rate(uri: &str, is_plain: bool, count: u64) -> Result<()> {
    let clicks = Client::connect(uri).await?.collection::<Document>("rate").write_only::<Click>();
    let click =
        |n| Click { n, kind: "click", user: format!("user-{}", n % 1000), text: "x".repeat(100) };
    let start;
    if is_plain {
        let mut writer = clicks.bulk_writer();
        start = Instant::now();
        for n in 1..=count {
            writer.insert(&click(n)).await?;
        }
        writer.flush().await?;
    } else {
        let mut channel = clicks.channel(&format!("rate-{}", ObjectId::generate())).await?;
        start = Instant::now();
        for n in 1..=count {
            channel.insert(&click(n))?;
            channel.advance(&n.to_string()).await?;
        }
        channel.close().await?;
    }
    println!("{:.6}", start.elapsed().as_secs_f64());
    Ok(())
}

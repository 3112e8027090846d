//! Runs `clients/conformance/hostile.json` against `hostile.py`.

use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::time::Instant;

use nexadb::{doc, Collection, Document, Result, Value};

use crate::cases::bulk;
use crate::support::{client_of, conformance, eventually, root};

/// Runs `hostile.py` for one scenario after another in one process, because starting Python would
/// cost more than the case. An empty line ends a scenario.
const DRIVER: &str = "
import runpy, sys
hostile, lines = runpy.run_path(sys.argv[1]), iter(sys.stdin.readline, '')
for scenario in lines:
    sys.argv[1], sys.stdin = scenario.strip(), iter(lines.__next__, '\\n')
    hostile['main']()
";
const WORKERS: usize = 4;

async fn perform(c: &Collection, step: &Value) -> Result<Value> {
    Ok(match step["op"].as_str().unwrap() {
        "get" => c.get("k").await?.into(),
        "create" => c.insert_and_get(&doc! {"n": 1}).await?.into(),
        "query" => c.find(doc! {}).to_vec().await?.into(),
        "distinct" => c.distinct::<Value>("n").await?.into(),
        "deleteMany" => c.delete_many(doc! {}).await?.into(),
        "watch" => c.watch().await?.try_next().await?.and_then(|change| change.document).into(),
        "bulk" => {
            let put = |text: &str| doc! {"op": "put", "key": "k", "data": {"v": text}};
            bulk(c, &doc! {"batchSize": 1, "operations": vec![put("first"), put("second")]}).await?
        }
        "find" => {
            let mut cursor = c.find(doc! {}).await?;
            for _ in 0..step["take"].as_u64().unwrap() {
                assert!(cursor.try_next().await?.is_some());
            }
            Value::Null
        }
        op => panic!("unknown op {op}"),
    })
}

async fn run(case: &Document, ask: &mut dyn FnMut(&str) -> String) {
    let ports = ask(case["scenario"].as_str().unwrap());
    let (mut options, mut login) = (String::new(), String::new());
    for (name, value) in case["options"].as_document().unwrap().iter() {
        match name {
            "username" => login += &format!("{}:", value.as_str().unwrap()),
            "password" => login += &format!("{}@", value.as_str().unwrap()),
            _ => {
                let text = serde_json::to_string(value).unwrap();
                options += &format!("{name}={}&", text.trim_matches('"'));
            }
        }
    }
    let seeds = ports.trim_start_matches("port ").replace(' ', ",127.0.0.1:");
    let client = client_of(&format!("{login}127.0.0.1:{seeds}"), &options);
    let mut last_id = 0;
    for step in case["steps"].as_array().unwrap() {
        let (started, kinds) = (Instant::now(), step["kinds"].as_array());
        let result = perform(&client.collection("c"), step).await;
        let is_expected = match &result {
            Ok(document) if step["answered"] == true.into() => {
                // Ids ascend on a connection, and the stranger's id is a million ahead.
                let id = document["answers"].as_u64().unwrap();
                let is_newer = std::mem::replace(&mut last_id, id) < id;
                id < 1_000_000
                    && (is_newer || case["scenario"] == "last words behind the answer".into())
            }
            Ok(value) => kinds.is_none() && *value == step["expect"],
            Err(error) => {
                kinds.unwrap_or_default().contains(&format!("{:?}", error.kind()).into())
                    && error.to_string().contains(step["mentions"].as_str().unwrap_or_default())
                    && step["progress"]
                        .as_u64()
                        .is_none_or(|count| error.details()["modified"].as_u64() == Some(count))
            }
        };
        assert!(is_expected, "{:?}: {result:?}", case["name"]);
        assert!(
            started.elapsed().as_millis() as u64 <= step["within"].as_u64().unwrap(),
            "{case:?}"
        );
    }
    client.close();
    let mut count =
        |name: &str| serde_json::from_str::<Document>(&ask("?")).unwrap()[name].as_u64();
    eventually!(count("open") == Some(0));
    assert!(count("requests") <= case["requestsAtMost"].as_u64().or(Some(u64::MAX)), "{case:?}");
}

fn work(cases: &Mutex<Vec<Document>>) {
    let mut python = Command::new("python3")
        .args(["-c".into(), DRIVER.into(), root().join("clients/conformance/hostile.py")])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut input = python.stdin.take().unwrap();
    let mut output = BufReader::new(python.stdout.take().unwrap()).lines();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let next = || cases.lock().unwrap().pop();
    while let Some(case) = next() {
        runtime.block_on(run(&case, &mut |line| {
            writeln!(input, "{line}").unwrap();
            output.next().unwrap().unwrap()
        }));
        writeln!(input).unwrap();
    }
    drop(input);
    assert!(python.wait().unwrap().success());
}

fn peak_memory_kib() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    line.trim_end_matches("kB").trim().parse().unwrap()
}

#[test]
fn every_hostile_case_passes() {
    // Other tests allocate too, so the growth is measured in a process of its own.
    if std::env::var_os("NEXA_HOSTILE_CHILD").is_none() {
        let mut this_test = Command::new(std::env::current_exe().unwrap());
        let output =
            this_test.arg("every_hostile_case_passes").env("NEXA_HOSTILE_CHILD", "1").output();
        let text = String::from_utf8(output.unwrap().stdout).unwrap();
        return assert!(text.contains("1 passed; 0 failed"), "{text}");
    }
    let (cases, before) = (Mutex::new(conformance("hostile.json")), peak_memory_kib());
    std::thread::scope(|scope| {
        for _ in 0..WORKERS {
            scope.spawn(|| work(&cases));
        }
    });
    assert!(peak_memory_kib() - before < 64 << 10);
}

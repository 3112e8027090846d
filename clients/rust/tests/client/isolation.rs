//! An invalid argument, a slow name or a fork affects no other call.

use std::process::Command;
use std::time::Duration;
use std::{env, fs};

use nexadb::ErrorKind::*;
use nexadb::{doc, Document, ObjectId};
use serde::ser::{Error, Serialize, SerializeMap, Serializer};

use crate::support::{client_of, collection, fails, root, unique, NODE};

/// Fails after it has written a part of itself, unless it is valid.
struct Item {
    is_valid: bool,
}

impl Serialize for Item {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(1))?;
        map.serialize_key("n")?;
        if !self.is_valid {
            return Err(S::Error::custom("no value"));
        }
        map.serialize_value(&1)?;
        map.end()
    }
}

#[tokio::test]
async fn a_bulk_writer_continues_after_a_value_that_fails_to_serialize() {
    let mut writer = collection::<Document>().write_only::<Item>().bulk_writer();
    writer.insert(&Item { is_valid: true }).await.unwrap();
    fails(writer.insert(&Item { is_valid: false }).await, Validation, "no value");
    writer.insert(&Item { is_valid: true }).await.unwrap();
    writer.flush().await.unwrap();
    assert_eq!(writer.acknowledged(), 2);
}

#[tokio::test]
async fn a_cleared_pipeline_forgets_an_invalid_key() {
    let c = collection::<Document>();
    c.put("k", &doc! {}).await.unwrap();
    let mut pipeline = c.pipeline();
    fails(pipeline.get(Item { is_valid: false }).execute().await, Validation, "invalid key");
    pipeline.clear();
    assert!(pipeline.get("k").execute().await.unwrap().next().unwrap().unwrap().is_some());
}

/// Runs itself in a new process with a mock resolver. That process has to end although a lookup
/// still hangs.
#[tokio::test]
async fn a_lookup_that_hangs_delays_no_other_name_and_a_name_is_followed() {
    let Ok(port) = env::var("NEXA_TEST_PORT") else {
        let names = env::temp_dir().join(unique("nexa_names"));
        fs::create_dir(&names).unwrap();
        let (source, library) =
            (root().join("clients/conformance/resolver.c"), names.join("resolver.so"));
        let mut cc = Command::new("cc");
        cc.args(["-shared", "-fPIC", "-o"]).args([&library, &source]).arg("-ldl");
        assert!(cc.status().unwrap().success());
        let mut child = Command::new("timeout");
        child.arg("120").arg(env::current_exe().unwrap()).arg("isolation::a_lookup_that_hangs");
        child.env("LD_PRELOAD", library).env("NEXA_TEST_NAMES", &names).current_dir(&names);
        child.env("NEXA_TEST_PORT", NODE.address.split_once(':').unwrap().1);
        let output = child.output().unwrap();
        assert!(output.status.success(), "{output:?}");
        assert_eq!(fs::read(names.join("stuck.test.lookups")).unwrap().len(), 1);
        return fs::remove_dir_all(names).unwrap();
    };
    fs::write("db.test", "127.0.0.2").unwrap();
    let hosts = format!("stuck.test:{port},db.test:{port}");
    let client = client_of(&hosts, "connectTimeoutMS=250&serverSelectionTimeoutMS=30000");
    fails(client.status().timeout(Duration::from_secs(1)).await, Timeout, "stuck.test");
    fs::write("db.test", "127.0.0.1").unwrap();
    client.status().await.unwrap();
}

/// Replaces `getpid`, which is all that a client can see of a fork.
const MOCK_GETPID: &str = "#include <stdlib.h>
    int getpid(void) { return atoi(getenv(\"NEXA_TEST_PID\")); }";

/// Runs itself in a new process, which has had no client and has a mock process id.
#[tokio::test]
async fn a_client_changes_the_process_value_of_object_ids_only_after_a_fork() {
    if env::var("NEXA_TEST_PID").is_err() {
        let folder = env::temp_dir().join(unique("nexa_fork"));
        fs::create_dir(&folder).unwrap();
        fs::write(folder.join("getpid.c"), MOCK_GETPID).unwrap();
        let mut cc = Command::new("cc");
        cc.args(["-shared", "-fPIC", "-o", "getpid.so", "getpid.c"]).current_dir(&folder);
        assert!(cc.status().unwrap().success());
        let mut child = Command::new(env::current_exe().unwrap());
        child.arg("isolation::a_client_changes").env("LD_PRELOAD", folder.join("getpid.so"));
        // No process has such an id: Linux ends at 2^22.
        let output = child.env("NEXA_TEST_PID", "5000000").output().unwrap();
        assert!(String::from_utf8_lossy(&output.stdout).contains(" 1 passed"), "{output:?}");
        return fs::remove_dir_all(folder).unwrap();
    }
    let value = || ObjectId::generate().0[4..9].to_vec();
    let value_with_client = |pid| {
        env::set_var("NEXA_TEST_PID", pid);
        // The runtime gets no turn, so the client does not connect.
        client_of("127.0.0.1", "").close();
        value()
    };
    let parent = value();
    assert_eq!(value_with_client("5000000"), parent, "or the ids would not ascend");
    let [child, sibling] = ["5000001", "5000002"].map(value_with_client);
    assert!(child != parent && sibling != parent && child != sibling);
}

//! Certificates and CAs rotate under a running client, and a certificate can be the login.
#![cfg(all(feature = "tls", unix))]

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use nexadb::{doc, Client, Document, ErrorKind::*, Result};

use crate::support::{client_of, eventually, fails, launch, root, warnings, Node};

/// A node that is not started, with the files of `tls_files.sh` in its folder.
fn prepare() -> Node {
    let node = Node::create();
    let script = root().join("clients/conformance/tls_files.sh");
    assert!(Command::new(script).arg(&node.folder).status().unwrap().success());
    node
}

fn start(node: Node, folder: &str, more: &[&str]) -> Node {
    let [cert, key, ca] = ["node.pem", "node.key", "ca.pem"].map(|name| format!("{folder}/{name}"));
    node.start(&[&["--tls-cert", &cert, "--tls-key", &key, "--tls-ca", &ca], more].concat())
}

fn open(authority: &str, folder: &str) -> Result<Client> {
    let identity = format!("tlsCertFile={folder}/cert.pem&tlsKeyFile={folder}/key.pem");
    let options = format!("tlsCAFile={folder}/ca.pem&{identity}&serverSelectionTimeoutMS=30000");
    Client::new(format!("nexadbs://{authority}?{options}").parse()?)
}

/// Replaces all files at once, as Kubernetes does.
fn point(link: &str, target: &str) {
    let next = format!("{link}.next");
    std::os::unix::fs::symlink(target, &next).unwrap();
    fs::rename(next, link).unwrap();
}

async fn reconnect(client: &Client, node: &Node) {
    launch("kill", &[&node.address]);
    launch("start", &[&node.address]);
    client.ping().await.unwrap();
}

#[tokio::test]
async fn a_new_connection_uses_the_last_usable_files() {
    let node = prepare();
    let [ours, theirs, bad] = ["ours", "theirs", "bad"].map(|it| format!("{}/{it}", node.folder));
    let warning_count = || warnings().iter().filter(|it| it.contains(&ours)).count();
    point(&ours, "old");
    point(&theirs, "old");
    let node = start(node, &theirs, &[]);
    let client = open(&node.address, &ours).unwrap();
    client.ping().await.unwrap();
    assert_eq!(warning_count(), 0);

    let faults = Vec::from_iter(fs::read_dir(&bad).unwrap().map(|entry| entry.unwrap().path()));
    for (index, fault) in faults.iter().enumerate() {
        point(&ours, fault.to_str().unwrap());
        reconnect(&client, &node).await;
        assert_eq!(warning_count(), index + 1, "{fault:?}");
    }
    reconnect(&client, &node).await;
    point(&ours, "new");
    point(&theirs, "new");
    reconnect(&client, &node).await;
    assert_eq!(warning_count(), faults.len());
    fails(open(&node.address, &format!("{bad}/wrong-key")), Configuration, "wrong-key/key.pem");
}

#[tokio::test]
async fn a_certificate_is_the_login() {
    let node = prepare();
    let [folder, data] = ["old", "data"].map(|name| format!("{}/{name}", node.folder));
    launch("run", &["user", "add", "app", "--role", "admin", "--no-password", "--data-dir", &data]);
    let node = start(node, &folder, &["--tls-login"]);
    let client = |user: &str| open(&format!("{user}{}", node.address), &folder).unwrap();
    for user in ["", "app@"] {
        client(user).collection("c").insert(&doc! {}).await.unwrap();
    }
    fails(client("app:wrong@").collection("c").insert(&doc! {}).await, Authentication, "");
}

/// Connects to a mock with the certificate in `folder`, and expects it to be refused or not.
async fn check_strength(folder: &str, is_weak: bool) {
    let mut mock = Command::new("python3")
        .arg(root().join("clients/conformance/hostile.py"))
        .args(["good", folder])
        .env_remove("OPENSSL_CONF")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let line = BufReader::new(mock.stdout.take().unwrap()).lines().next().unwrap().unwrap();
    let options = format!("tlsCAFile={folder}/ca.pem&serverSelectionTimeoutMS=100");
    let c = client_of(&line.replace("port ", "127.0.0.1:"), &options).collection::<Document>("c");
    match is_weak {
        false => eventually!(c.get("k").await.is_ok()),
        true => eventually!(fails(c.get("k").await, ServerSelection, "")
            .to_string()
            .contains("too weak")),
    }
    mock.kill().unwrap();
    mock.wait().unwrap();
}

/// OpenSSL reads its configuration once, so each level needs a process: this test runs itself.
#[tokio::test]
async fn the_security_level_is_2_or_the_higher_one_of_the_system() {
    if let Ok(setting) = std::env::var("NEXA_TLS_LEVEL") {
        let (level, folder) = setting.split_once(' ').unwrap();
        check_strength(&format!("{folder}/new"), false).await;
        check_strength(&format!("{folder}/rsa"), level == "3").await;
        for name in ["short-key", "short-ca-key", "sha1"] {
            check_strength(&format!("{folder}/weak/{name}"), true).await;
        }
        return;
    }
    let folder = prepare().folder;
    let script = "mkdir rsa && cd rsa && openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=node \
        -addext subjectAltName=IP:127.0.0.1 -keyout node.key -out node.pem && cp node.pem ca.pem";
    let made = Command::new("sh").args(["-c", script]).current_dir(&folder).output().unwrap();
    assert!(made.status.success(), "{made:?}");
    for level in [0, 3] {
        let configuration = format!("{folder}/openssl.cnf");
        let sections = "openssl_conf = a\n[a]\nssl_conf = b\n[b]\nsystem_default = c\n[c]";
        fs::write(
            &configuration,
            format!("{sections}\nCipherString = DEFAULT:@SECLEVEL={level}\n"),
        )
        .unwrap();
        let run = Command::new(std::env::current_exe().unwrap())
            .arg("tls_files::the_security_level")
            .env("OPENSSL_CONF", configuration)
            .env("NEXA_TLS_LEVEL", format!("{level} {folder}"))
            .output()
            .unwrap();
        let output = String::from_utf8_lossy(&run.stdout);
        assert!(run.status.success() && output.contains("1 passed"), "level {level}: {output}");
    }
}

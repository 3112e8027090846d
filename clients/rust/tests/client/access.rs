//! TLS and logging in.
#![cfg(feature = "tls")]

use std::process::Command;

use nexadb::{doc, Client, Credentials, Document, ErrorKind::*, RequestType};

use crate::support::{fails, Node};

/// Makes a self-signed certificate for 127.0.0.1, and returns its path and that of its key.
fn certificate(node: &Node, name: &str) -> [String; 2] {
    let paths = ["pem", "key"].map(|ending| format!("{}/{name}.{ending}", node.folder));
    let made = Command::new("openssl")
        .args(["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"])
        .args(["-subj", &format!("/CN={name}"), "-addext", "subjectAltName=IP:127.0.0.1"])
        .args(["-out", &paths[0], "-keyout", &paths[1]])
        .output();
    assert!(made.unwrap().status.success());
    paths
}

#[tokio::test]
async fn tls_verifies_both_sides_and_a_login_is_required() {
    let node = Node::create();
    let ([cert, key], [own_cert, own_key]) =
        (certificate(&node, "node"), certificate(&node, "app"));
    let node = node.start(&["--tls-cert", &cert, "--tls-key", &key, "--tls-ca", &own_cert]);
    let port = node.address.split_once(':').unwrap().1;
    let identity = format!("tlsCertFile={own_cert}&tlsKeyFile={own_key}");
    let trusting = format!("{identity}&tlsCAFile={cert}");
    let new = |host: &str, options: &str| {
        Client::new(format!("nexadbs://{host}:{port}?{options}").parse().unwrap())
    };

    for (host, options, reason) in [
        ("127.0.0.1", identity.clone(), "invalid certificate"),
        ("127.0.0.1", format!("{identity}&tlsCAFile={own_cert}"), "invalid certificate"),
        ("localhost", trusting.clone(), "hostname mismatch"),
        ("127.0.0.1", format!("tlsCAFile={cert}"), "connection failed"),
    ] {
        let client = new(host, &format!("{options}&serverSelectionTimeoutMS=50")).unwrap();
        crate::support::eventually!(fails(client.ping().await, ServerSelection, "")
            .to_string()
            .contains(reason));
    }
    fails(new("127.0.0.1", "tlsCAFile=missing.pem"), Configuration, "tlsCAFile missing.pem");
    fails(
        new("127.0.0.1", &format!("tlsCertFile={cert}&tlsKeyFile={own_key}")),
        Configuration,
        "tlsKeyFile",
    );
    let anonymous = new("localhost", &format!("{identity}&tlsInsecure=true")).unwrap();
    anonymous.ping().await.unwrap();

    // This client connects before there are users, and has to log in again afterwards.
    let admin = new("ann:secret-1@127.0.0.1", &trusting).unwrap();
    let create = |name: &str, role: &str| {
        let fields = doc! {"username": name, "password": "secret-1", "role": role};
        admin.command::<Document>(RequestType::CreateUser, fields)
    };
    create("ann", "admin").await.unwrap();
    let api_key = create("bob", "read").await.unwrap()["api_key"].as_str().unwrap().to_owned();
    admin.collection("c").insert(&doc! {"_id": "k"}).await.unwrap();
    fails(anonymous.collection::<Document>("c").get("k").await, Authentication, "");
    let wrong = new("ann:secret-2@127.0.0.1", &trusting).unwrap();
    let error = fails(wrong.ping().await, Authentication, "");

    let mut options = admin.options().clone();
    options.credentials = Some(Credentials::ApiKey(api_key.clone()));
    let reader = Client::new(options).unwrap();
    assert!(reader.collection::<Document>("c").get("k").await.unwrap().is_some());
    fails(reader.collection("c").insert(&doc! {}).await, Permission, "");
    let printed = format!("{error:?} {wrong:?} {reader:?}");
    assert!(!printed.contains("secret") && !printed.contains(&api_key), "{printed}");
}

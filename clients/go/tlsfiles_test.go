package nexadb

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
)

// nodeWithTLSFiles returns a node that is not started, and a directory made by tls_files.sh.
func nodeWithTLSFiles(t *testing.T) (address, directory string) {
	node := launch(t, "node")
	t.Cleanup(func() { launch(t, "kill", node[0]) })
	try(exec.Command("../conformance/tls_files.sh", node[1]).Output())(t)
	return node[0], node[1]
}

func startWithTLS(t *testing.T, address, folder string, flags ...string) {
	launch(t, "start", append([]string{
		address, "--tls-cert", folder + "/node.pem", "--tls-key", folder + "/node.key", "--tls-ca", folder + "/ca.pem",
	}, flags...)...)
}

func uriWithTLS(authority, folder string) string {
	return fmt.Sprintf("nexadbs://%s?tlsCAFile=%s/ca.pem&tlsCertFile=%[2]s/cert.pem&tlsKeyFile=%[2]s/key.pem", authority, folder)
}

func TestTLSUsesTheLastUsableFiles(t *testing.T) {
	t.Parallel()
	address, directory := nodeWithTLSFiles(t)
	ours, theirs := directory+"/ours", directory+"/theirs"
	// All files are replaced at once, as Kubernetes does.
	point := func(link, target string) {
		ok(t, os.Symlink(target, link+".next"))
		ok(t, os.Rename(link+".next", link))
	}
	point(ours, "old")
	point(theirs, "old")
	startWithTLS(t, address, theirs)
	var warningCount atomic.Int64
	client := open(t, uriWithTLS(address, ours), func(c *Config) {
		c.Logf = func(format string, args ...any) {
			if strings.Contains(fmt.Sprintf(format, args...), ours) {
				warningCount.Add(1)
			}
		}
	})
	ok(t, client.Ping(ctx))
	reconnect := func() {
		launch(t, "kill", address)
		launch(t, "start", address)
		ok(t, client.Ping(ctx))
	}

	faults := try(os.ReadDir(directory + "/bad"))(t)
	for i, fault := range faults {
		t.Log(fault.Name())
		point(ours, "bad/"+fault.Name())
		reconnect()
		equal(t, int(warningCount.Load()), i+1)
	}
	reconnect()
	point(ours, "new")
	point(theirs, "new")
	reconnect()
	equal(t, int(warningCount.Load()), len(faults))
	fails(t, errOf(Connect(ctx, uriWithTLS(address, directory+"/bad/wrong-key"))), ErrConfig, "wrong-key/key.pem")
}

func TestTLSCertificateIsTheLogin(t *testing.T) {
	t.Parallel()
	address, directory := nodeWithTLSFiles(t)
	folder := directory + "/old"
	launch(t, "run", "user", "add", "app", "--role", "admin", "--no-password", "--data-dir", directory+"/data")
	startWithTLS(t, address, folder, "--tls-login")
	for _, user := range []string{"", "app@"} {
		equal(t, try(open(t, uriWithTLS(user+address, folder)).ListUsers(ctx))(t)["app"].Role, RoleAdmin)
	}
	fails(t, errOf(open(t, uriWithTLS("app:wrong@"+address, folder)).ListUsers(ctx)), ErrAuthentication)
}

// serveTLS returns the address of a mock node with the certificate of a folder, however weak.
func serveTLS(t *testing.T, folder string) string {
	peer := exec.Command("python3", "-I", "-S", "../conformance/hostile.py", "good", folder)
	input, output := must(peer.StdinPipe()), must(peer.StdoutPipe())
	ok(t, peer.Start())
	t.Cleanup(func() {
		input.Close()
		_ = peer.Process.Kill()
		_ = peer.Wait()
	})
	return "127.0.0.1:" + strings.Fields(try(bufio.NewReader(output).ReadString('\n'))(t))[1]
}

func TestTLSSettingsTurnTLSOn(t *testing.T) {
	t.Parallel()
	_, directory := nodeWithTLSFiles(t)
	uri := "nexadb://" + serveTLS(t, directory+"/new")
	for name, change := range map[string]func(*Config){
		"tlsCAFile":   func(c *Config) { c.TLSCAFile = directory + "/new/ca.pem" },
		"tlsInsecure": func(c *Config) { c.TLSInsecure, c.Logf = true, t.Logf },
		"TLSConfig":   func(c *Config) { c.TLSConfig = &tls.Config{InsecureSkipVerify: true} },
	} {
		try(NewCollection[M](open(t, uri, change), "c").Get(ctx, "k"))(t)
		plain := try(ParseConfig(uri + "?tls=false"))(t)
		change(plain)
		fails(t, errOf(NewClient(plain)), ErrConfig, "tls=false", name)
	}
}

func TestWeakCertificatesAreRefused(t *testing.T) {
	t.Parallel()
	_, directory := nodeWithTLSFiles(t)
	for name, reason := range map[string]string{"short-key": "1024 bits", "short-ca-key": "1024 bits", "sha1": "SHA1"} {
		folder := directory + "/weak/" + name
		client := open(t, "nexadb://"+serveTLS(t, folder)+"?serverSelectionTimeoutMS=100&tlsCAFile="+folder+"/ca.pem")
		eventually(t, "the handshake to fail for "+name, func() bool {
			err := client.Ping(ctx)
			fails(t, err, ErrServerSelection)
			return strings.Contains(err.Error(), reason)
		})
	}
}

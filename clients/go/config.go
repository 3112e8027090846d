package nexadb

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"regexp"
	"time"
)

// A ReadPreference selects the nodes that serve reads. With each, a client reads its own writes.
type ReadPreference string

// The read preferences.
const (
	Primary            ReadPreference = "primary"            // the leader
	PrimaryPreferred   ReadPreference = "primaryPreferred"   // a follower only if there is no leader
	Secondary          ReadPreference = "secondary"          // a follower
	SecondaryPreferred ReadPreference = "secondaryPreferred" // the leader only if there is no follower
	Nearest            ReadPreference = "nearest"            // any node, by round-trip time
)

var readPreferences = []ReadPreference{Primary, PrimaryPreferred, Secondary, SecondaryPreferred, Nearest}

// A WriteConcern is the number of nodes that must have a write on disk before it is acknowledged,
// or Majority. Zero is the default of the node.
type WriteConcern int

// Majority acknowledges a write once every later leader is certain to have it.
const Majority WriteConcern = -1

// A Secret is a string that is hidden when it is printed or serialized.
type Secret string

// Format prints a placeholder.
func (Secret) Format(f fmt.State, _ rune) { fmt.Fprint(f, "[redacted]") }

// MarshalText returns a placeholder.
func (Secret) MarshalText() ([]byte, error) { return []byte("[redacted]"), nil }

// MarshalMsgpack fails, so that the placeholder is never stored or set as a password.
func (Secret) MarshalMsgpack() ([]byte, error) {
	return nil, errors.New("a Secret must be converted to a string to be sent")
}

// Config has the settings of a client. Get one from ParseConfig, which fills in the defaults, and
// change its fields before calling NewClient. The comments give the options of a connection string.
type Config struct {
	Hosts    []string // host:port of some members; the client discovers the others
	Database string   // the default database
	Username string
	Password Secret
	APIKey   Secret // instead of Username and Password
	AppName  string // appName: a name for the node's log

	// Timeout (timeoutMS, 30 s) bounds an operation with all its retries, unless its context has a
	// deadline. Zero means no limit.
	Timeout time.Duration
	// ServerSelectionTimeout (serverSelectionTimeoutMS, 10 s) bounds the search for a node.
	ServerSelectionTimeout time.Duration
	// ConnectTimeout (connectTimeoutMS, 10 s) bounds one attempt to connect and log in.
	ConnectTimeout time.Duration

	ReadPreference ReadPreference // readPreference, Primary
	ReadConcern    ReadConcern    // readConcern; empty for the default of the node
	MaxStaleness   time.Duration  // maxStalenessSeconds: of a follower; zero means no limit
	LocalThreshold time.Duration  // localThresholdMS, 15 ms: how much slower than the nearest node

	WriteConcern        WriteConcern  // w
	WriteConcernTimeout time.Duration // wtimeoutMS
	Durability          Durability    // durability; empty for the default of the node

	PoolSize    int  // poolSize, 1: connections per node, each shared by all goroutines
	MaxQueue    int  // maxQueue, 10000: operations in progress, beyond which calls fail at once
	RetryReads  bool // retryReads, true
	RetryWrites bool // retryWrites, true
	Compress    bool // compress=lz4
	Verbatim    bool // verbatim: documents have no "_created_at" and "_updated_at"

	// Each of these fields turns TLS on.
	TLS         bool   // tls, or the scheme nexadbs
	TLSCAFile   string // tlsCAFile; empty for the system's trust store
	TLSCertFile string // tlsCertFile
	TLSKeyFile  string // tlsKeyFile
	TLSInsecure bool   // tlsInsecure: certificates are not verified
	// TLSConfig, if set, enables TLS with these settings instead of the four fields above.
	TLSConfig *tls.Config

	// DialContext opens the TCP connections. The default is a net.Dialer.
	DialContext func(ctx context.Context, network, address string) (net.Conn, error)
	// TraceParent, if set, returns the W3C traceparent of the span in a context, or "". The node's
	// spans then continue that trace.
	TraceParent func(ctx context.Context) string
	// Logf receives warnings about dangerous settings, rejected TLS files and heartbeats that fail
	// to advance a consumer. The default is log.Printf.
	Logf func(format string, args ...any)

	tlsFiles   *tlsFiles
	refusesTLS bool // the connection string has tls=false
}

// tlsSetting returns the name of a setting that needs TLS, or "".
func (c *Config) tlsSetting() string {
	switch {
	case c.TLSCAFile != "":
		return "tlsCAFile"
	case c.TLSCertFile != "":
		return "tlsCertFile"
	case c.TLSInsecure:
		return "tlsInsecure"
	case c.TLSConfig != nil:
		return "TLSConfig"
	}
	return ""
}

// hasCredentials reports whether a new connection may log in.
func (c *Config) hasCredentials() bool {
	return c.Username != "" || c.APIKey != "" || c.hasCertificate()
}

func (c *Config) hasCertificate() bool {
	return c.TLSCertFile != "" ||
		c.TLSConfig != nil && (len(c.TLSConfig.Certificates) > 0 || c.TLSConfig.GetClientCertificate != nil)
}

var databaseName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_.-]{0,119}$`)

// validate names settings as a connection string does.
func (c *Config) validate() error {
	problem := ""
	switch {
	case c.DialContext == nil || c.Logf == nil:
		problem = "a Config must come from ParseConfig, and needs DialContext and Logf"
	case len(c.Hosts) == 0:
		problem = "there is no host"
	case c.Database != "" && !databaseName.MatchString(c.Database):
		problem = "the database must be 1 to 120 letters, digits and _.- and start with a letter or _"
	case c.Password != "" && c.Username == "":
		problem = "there is a password but no user"
	case !contains(readPreferences, c.ReadPreference):
		problem = fmt.Sprint("readPreference must be one of ", readPreferences)
	case c.ReadConcern != "" && !contains(readConcernValues, c.ReadConcern):
		problem = fmt.Sprint("readConcern must be one of ", readConcernValues)
	case c.Durability != "" && !contains(durabilityValues, c.Durability):
		problem = fmt.Sprint("durability must be one of ", durabilityValues)
	case c.WriteConcern < Majority:
		problem = "w must be a number of nodes or majority"
	case c.PoolSize < 1 || c.PoolSize > 1000:
		problem = "poolSize must be 1 to 1000"
	case c.MaxQueue < 1:
		problem = "maxQueue must be at least 1"
	case c.Timeout|c.ServerSelectionTimeout|c.ConnectTimeout|c.MaxStaleness|c.LocalThreshold|
		c.WriteConcernTimeout < 0:
		problem = "a duration is negative"
	case (c.TLSCertFile == "") != (c.TLSKeyFile == ""):
		problem = "tlsCertFile and tlsKeyFile must be given together"
	case (c.TLSCAFile != "" || c.TLSCertFile != "" || c.TLSInsecure) && c.TLSConfig != nil:
		problem = c.tlsSetting() + " cannot be combined with TLSConfig"
	case c.refusesTLS && !c.TLS && c.tlsSetting() != "":
		problem = "tls=false contradicts " + c.tlsSetting()
	default:
		return nil
	}
	return newError(ErrConfig, "%s", problem)
}

// resolve returns a validated copy with normalized hosts, and with the TLS files loaded.
func (c Config) resolve() (*Config, error) {
	if err := c.validate(); err != nil {
		return nil, err
	}
	c.TLS = c.TLS || c.tlsSetting() != ""
	var err error
	if c.Hosts, err = parseHosts(c.Hosts); err != nil || !c.TLS || c.TLSConfig != nil {
		return &c, err
	}
	if c.TLSInsecure {
		c.Logf("nexadb: tlsInsecure is set: the certificates of nodes are not verified")
	}
	if c.tlsFiles, err = newTLSFiles(&c); err != nil {
		return nil, err
	}
	return &c, nil
}

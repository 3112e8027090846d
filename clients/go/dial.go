package nexadb

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"

	"nexadb.example/nexadb/internal/codec"
)

const defaultMaxFrame = 16 << 20

// nodeInfo is the response to CONNECT.
type nodeInfo struct {
	ID                string   `nexadb:"node_id"`
	Role              string   `nexadb:"role_in_cluster"`
	ClusterID         string   `nexadb:"cluster_id"`
	Leader            string   `nexadb:"leader"`
	Epoch             uint64   `nexadb:"epoch"`
	Version           string   `nexadb:"version"`
	Features          []string `nexadb:"features"`
	MaxFrame          int      `nexadb:"max_frame"`
	OpIDWindowSeconds float64  `nexadb:"op_id_window_s"`
	HasDirectory      bool     `nexadb:"directory"`

	hasLZ4 bool
}

func (i *nodeInfo) isSingle() bool { return i.Role == "single" }
func (i *nodeInfo) leads() bool    { return i.Role == "leader" || i.isSingle() }

func contains[T comparable](list []T, value T) bool {
	for _, each := range list {
		if each == value {
			return true
		}
	}
	return false
}

// dial connects to a node and logs in, within Config.ConnectTimeout.
func dial(ctx context.Context, config *Config, address string) (net.Conn, *nodeInfo, error) {
	if config.ConnectTimeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, config.ConnectTimeout)
		defer cancel()
	}
	socket, err := config.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, nil, err
	}
	settings := config.TLSConfig
	if config.tlsFiles != nil {
		settings = config.tlsFiles.current()
	}
	if settings != nil {
		settings = settings.Clone()
		settings.VerifyConnection = refuseWeakChains(settings.VerifyConnection)
		if settings.ServerName == "" {
			settings.ServerName, _, _ = net.SplitHostPort(address)
		}
		socket = tls.Client(socket, settings)
	}
	var info *nodeInfo
	done := make(chan struct{})
	go func() {
		defer close(done)
		info, err = greet(socket, config)
	}()
	select {
	case <-done:
	case <-ctx.Done():
		closeSocket(socket)
		<-done
		err = newError(ErrConnection, "no response to CONNECT: %v", ctx.Err())
	}
	if err != nil {
		closeSocket(socket)
		return nil, nil, err
	}
	return socket, info, nil
}

// closeSocket omits the closing alert of TLS, which blocks if the peer does not read. Frames have
// lengths, so a truncation is detected without it.
func closeSocket(socket net.Conn) {
	if secure, ok := socket.(*tls.Conn); ok {
		socket = secure.NetConn()
	}
	socket.Close()
}

func greet(socket net.Conn, config *Config) (*nodeInfo, error) {
	features := []string{
		"request_id", "token", "stream", "compact", "duplicate", "op_id", "guard", "traceparent",
		"transactions", "collation",
	}
	if config.Compress {
		features = append(features, "lz4")
	}
	if config.Verbatim {
		features = append(features, "verbatim")
	}
	fields := M{"client": config.AppName, "version": Version, "dialect": "plain", "features": features}
	if config.Database != "" {
		fields["database"] = config.Database
	}
	if config.Username != "" {
		fields["username"] = config.Username
		// Without a password, the client certificate can be the login.
		if config.Password != "" || !config.hasCertificate() {
			fields["password"] = string(config.Password)
		}
	}
	if config.APIKey != "" {
		fields["api_key"] = string(config.APIKey)
	}
	// Request ids are not negotiated yet.
	b := append([]byte(magic), byte(commandConnect), 0, 0, 0, 0, 0, 0)
	b, err := codec.Append(b, fields, codec.Plain, depthMax)
	if err != nil {
		return nil, err
	}
	endFrame(b)
	if _, err := socket.Write(b); err != nil {
		return nil, err
	}
	var f frame
	input := make([]byte, 0, 4096)
	for size := 0; size == 0; {
		n, err := io.ReadAtLeast(socket, input[len(input):cap(input)], 1)
		if err != nil {
			return nil, err
		}
		input = input[:len(input)+n]
		if size, err = f.parse(input, cap(input)-headerSize, false); err != nil {
			return nil, err
		}
	}
	if err := f.err(); err != nil {
		return nil, err
	}
	info := &nodeInfo{Role: "single", MaxFrame: defaultMaxFrame}
	if err := decodeResponse(f.payload, info); err != nil {
		return nil, err
	} else if err := checkVersion(info.Version); err != nil {
		return nil, err
	}
	info.hasLZ4 = config.Compress && contains(info.Features, "lz4")
	return info, nil
}

// checkVersion refuses an older node, which would ignore fields that it does not know.
func checkVersion(version string) error {
	var major, minor int
	_, err := fmt.Sscanf(version, "%d.%d", &major, &minor)
	if err == nil && (major > oldestMajor || major == oldestMajor && minor >= oldestMinor) {
		return nil
	}
	return newError(ErrProtocol, "the node has version %q, and this client needs %d.%d.0 or newer: upgrade the nodes first",
		version, oldestMajor, oldestMinor)
}

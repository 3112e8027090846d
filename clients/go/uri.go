package nexadb

import (
	"errors"
	"log"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"sort"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// ParseConfig returns the settings of a connection string:
//
//	nexadb://[user[:password]@]host[:port][,host[:port]...][/database][?option=value[&...]]
//
// The scheme nexadbs and each TLS option enable TLS, the default port is 6970, and Config lists the
// options. An error never contains the password.
func ParseConfig(uri string) (*Config, error) {
	c := &Config{
		AppName: "nexadb-go", Timeout: 30 * time.Second, ServerSelectionTimeout: 10 * time.Second,
		ConnectTimeout: 10 * time.Second, ReadPreference: Primary,
		LocalThreshold: 15 * time.Millisecond, PoolSize: 1, MaxQueue: 10000, RetryReads: true,
		RetryWrites: true, DialContext: new(net.Dialer).DialContext, Logf: log.Printf,
	}
	// Package net/url accepts only one host, and quotes its input in errors.
	scheme, rest, found := strings.Cut(strings.Trim(uri, " \t\r\n"), "://")
	c.TLS = strings.EqualFold(scheme, "nexadbs")
	if !found || !c.TLS && !strings.EqualFold(scheme, "nexadb") {
		return nil, newError(ErrConfig, "the scheme must be nexadb:// or nexadbs://")
	} else if strings.Contains(rest, "#") {
		return nil, newError(ErrConfig, "write '#' as %%23")
	}
	rest, query, _ := strings.Cut(rest, "?")
	authority, path, _ := strings.Cut(rest, "/")
	hosts := authority
	var err error
	if at := strings.LastIndex(authority, "@"); at >= 0 {
		hosts, err = authority[at+1:], c.parseCredentials(authority[:at])
	} else if name, _, _ := strings.Cut(query, "="); strings.Contains(path+name, "@") {
		err = newError(ErrConfig, "write '/' as %%2F and '?' as %%3F in the user and password")
	}
	if err == nil {
		c.Hosts, err = parseHosts(strings.Split(hosts, ","))
	}
	if err == nil {
		c.Database, err = unescape(path, "the database")
	}
	if err == nil {
		err = c.parseOptions(query)
	}
	if err == nil {
		err = c.validate()
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

func (c *Config) parseCredentials(text string) (err error) {
	user, password, _ := strings.Cut(text, ":")
	if user == "" {
		return newError(ErrConfig, "there is no user before '@'")
	} else if strings.Contains(text, "@") || strings.Contains(password, ":") {
		return newError(ErrConfig, "write '@' as %%40 and ':' as %%3A in the user and password")
	}
	if c.Username, err = unescape(user, "the user"); err != nil {
		return err
	}
	password, err = unescape(password, "the password")
	c.Password = Secret(password)
	return err
}

func unescape(text, what string) (string, error) {
	text, err := url.PathUnescape(text)
	if err != nil {
		return "", newError(ErrConfig, "%s has an invalid escape; write '%%' as %%25", what)
	} else if !utf8.ValidString(text) {
		return "", newError(ErrConfig, "%s is not UTF-8", what)
	}
	return text, nil
}

// parseHosts identifies a bad host by its number: if the '@' is missing, its text is a password.
func parseHosts(texts []string) (hosts []string, _ error) {
	for i, text := range texts {
		host, err := parseHost(text)
		if err != nil {
			return nil, newError(ErrConfig, "host %d %v", i+1, err)
		} else if !contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	return hosts, nil
}

// The groups are a name, an IPv6 address, its zone, and the port with its colon.
var hostPattern = regexp.MustCompile(
	`^(?:(\w(?:[\w.-]*\w)?\.?)|\[([0-9A-Fa-f:.]+)(?:%(?:25)?([\w.~-]+))?\])(:[^:]*)?$`)

// parseHost returns host:port in canonical form.
func parseHost(text string) (string, error) {
	parts := hostPattern.FindStringSubmatch(text)
	if parts == nil {
		return "", errors.New("is not a name, an IPv4 address or an IPv6 address in brackets")
	} else if ip, _ := netip.ParseAddr(parts[2]); parts[2] != "" && !ip.Is6() {
		return "", errors.New("is not an IPv6 address")
	}
	host, port := strings.ToLower(parts[1]+parts[2]), uint64(6970)
	if parts[3] != "" {
		host += "%" + parts[3]
	}
	if parts[4] != "" {
		var err error
		if port, err = strconv.ParseUint(parts[4][1:], 10, 16); err != nil || port == 0 {
			return "", errors.New("has a port that is not a number from 1 to 65535")
		}
	}
	return net.JoinHostPort(host, strconv.FormatUint(port, 10)), nil
}

// options maps the options of a connection string to their fields.
func (c *Config) options() map[string]any {
	return map[string]any{
		"appName": &c.AppName, "timeoutMS": &c.Timeout, "connectTimeoutMS": &c.ConnectTimeout,
		"serverSelectionTimeoutMS": &c.ServerSelectionTimeout, "localThresholdMS": &c.LocalThreshold,
		"readPreference": (*string)(&c.ReadPreference), "readConcern": (*string)(&c.ReadConcern),
		"maxStalenessSeconds": &c.MaxStaleness, "w": &c.WriteConcern, "compress": &c.Compress,
		"wtimeoutMS": &c.WriteConcernTimeout, "durability": (*string)(&c.Durability),
		"poolSize": &c.PoolSize, "maxQueue": &c.MaxQueue, "retryReads": &c.RetryReads,
		"retryWrites": &c.RetryWrites, "tls": &c.TLS, "tlsCAFile": &c.TLSCAFile,
		"tlsCertFile": &c.TLSCertFile, "tlsKeyFile": &c.TLSKeyFile, "tlsInsecure": &c.TLSInsecure,
		"verbatim": &c.Verbatim,
	}
}

func (c *Config) parseOptions(query string) error {
	options, reasonForTLS := c.options(), ""
	if c.TLS {
		reasonForTLS = "nexadbs://"
	}
	var known, seen []string
	for name := range options {
		known = append(known, name)
	}
	sort.Strings(known)
	for _, pair := range strings.FieldsFunc(query, func(r rune) bool { return r == '&' }) {
		name, text, _ := strings.Cut(pair, "=")
		switch {
		case name == "":
			return newError(ErrConfig, "an option has no name")
		case options[name] == nil:
			return newError(ErrConfig, "unknown option %q%s", name, suggestion(name, known))
		case contains(seen, name):
			return newError(ErrConfig, "%s is given twice", name)
		case text == "":
			return newError(ErrConfig, "%s has no value", name)
		}
		if seen = append(seen, name); reasonForTLS == "" && name != "tls" && strings.HasPrefix(name, "tls") {
			reasonForTLS = name
		}
		text, err := unescape(text, name)
		if err != nil {
			return err
		} else if valid, ok := setOption(options[name], name, text); !ok {
			return newError(ErrConfig, "%s must be %s", name, valid)
		}
	}
	if c.refusesTLS = contains(seen, "tls") && !c.TLS; c.refusesTLS && reasonForTLS != "" {
		return newError(ErrConfig, "tls=false contradicts %s", reasonForTLS)
	}
	c.TLS = c.TLS || reasonForTLS != ""
	return nil
}

// setOption stores text in a field. It returns the valid values, and whether text is among them.
func setOption(field any, name, text string) (valid string, ok bool) {
	number, err := strconv.ParseUint(text, 10, 31)
	switch field := field.(type) {
	case *string:
		*field = text
		return "", true
	case *bool:
		on, off := "true", "false"
		if name == "compress" {
			on, off = "lz4", "none"
		}
		*field = text == on
		return on + " or " + off, text == on || text == off
	case *WriteConcern:
		if *field = WriteConcern(number); text == "majority" {
			*field = Majority
		}
		return "a number of nodes or majority", text == "majority" || err == nil && number > 0
	case *time.Duration:
		if *field = time.Duration(number) * time.Millisecond; strings.HasSuffix(name, "Seconds") {
			*field *= 1000
		}
	case *int:
		*field = int(number)
	}
	return "an integer up to 2147483647", err == nil
}

// suggestion names the known word within two edits of a misspelled one, ignoring case.
func suggestion(word string, known []string) string {
	for edits := 0; edits <= 2 && edits < len(word); edits++ {
		for _, candidate := range known {
			if isWithin(strings.ToLower(word), strings.ToLower(candidate), edits) {
				return "; did you mean " + candidate + "?"
			}
		}
	}
	return ""
}

func isWithin(a, b string, edits int) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	if a == "" || b == "" || edits == 0 {
		return len(a)+len(b) <= edits
	}
	return isWithin(a[1:], b, edits-1) || isWithin(a, b[1:], edits-1) || isWithin(a[1:], b[1:], edits-1)
}

package page

import (
	"net"
	"os"
	"strings"

	"github.com/spf13/pflag"
	"go.uber.org/zap"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/internal/system/bounded"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/web/auth"
	"convoy/keys"
)

// tokenVariable has the token itself. A flag would show it to the machine's other users.
const tokenVariable = "CONVOY_TOKEN"

// ModelFlags set the inference server's address and authentication.
type ModelFlags struct {
	address, url         string
	cert, key, tokenFile string
	requireKey, insecure bool
}

func (f *ModelFlags) Flags(flags *pflag.FlagSet) {
	flags.StringVar(&f.address, "listen", "127.0.0.1:8080", "address to serve on, host:port")
	flags.StringVar(&f.url, "http-url", "", "URL at which clients reach the server, such as behind a proxy (default: from --listen)")
	flags.StringVar(&f.cert, "http-cert", "", "PEM file with the server's certificate, for HTTPS")
	flags.StringVar(&f.key, "http-key", "", "PEM file with the private key of --http-cert")
	flags.StringVar(&f.tokenFile, "token-file", "", "file with the bearer token that clients must send (default: the value of "+tokenVariable+", or none)")
	flags.BoolVar(&f.requireKey, "require-key", false, "use mutual TLS: accept clients with a user or admin key from the same authority as --tls")
	flags.BoolVar(&f.insecure, "insecure", false, "serve beyond loopback without HTTPS, or without a token or keys")
	help.Server.Add(flags, "listen", "http-url")
	help.Security.Add(flags, "http-cert", "http-key", "token-file", "require-key", "insecure")
}

// Listen checks the flags and opens the listener. keyDir is the value of --tls.
func (f *ModelFlags) Listen(keyDir string, log *zap.Logger) (*auth.Listener, auth.Callers, error) {
	callers, err := f.callers(keyDir)
	if err != nil {
		return nil, callers, err
	}
	cfg, err := f.config(callers)
	if err != nil {
		return nil, callers, err
	}
	l, err := net.Listen("tcp", f.address)
	if err != nil {
		return nil, callers, failure.Usagef("--listen: %w: name a free host:port of this machine", err)
	}
	cfg.Log, cfg.API = log, true
	d, err := auth.New(l, cfg)
	return d, callers, err
}

func (f *ModelFlags) config(callers auth.Callers) (cfg auth.Config, err error) {
	host, _, err := cli.HostPort("--listen", f.address)
	if err != nil {
		return cfg, err
	}
	if !net.ParseIP(host).IsUnspecified() {
		cfg.Host = host
	}
	if cfg.URL, err = parseURL(f.url); err != nil {
		return cfg, err
	}
	if cfg.Site, err = openSite(f.cert, f.key); err != nil {
		return cfg, err
	}
	cfg.Callers, cfg.AnyHost = callers.Keys, !callers.Open() || !auth.Loopback(host)
	switch exposed := !f.insecure && !auth.Loopback(host); {
	case exposed && callers.Open():
		err = failure.Usagef("--listen %s is not on this machine's loopback, so anyone could use the model: give --token-file with --http-cert and --http-key, or --require-key with --tls, or --insecure in a network that you trust", platform.Quote(f.address))
	case !f.insecure && callers.Open() && cfg.URL != nil && !auth.Loopback(cfg.URL.Hostname()):
		err = failure.Usagef("--http-url %s is not on this machine's loopback, so anyone could use the model: give --token-file, or --insecure if the proxy checks the callers", f.url)
	case exposed && cfg.Site == nil && callers.Keys == nil:
		err = failure.Usagef("--listen %s is not on this machine's loopback, so others could read the token and the images in transit: give --http-cert and --http-key, or --insecure behind a proxy with HTTPS", platform.Quote(f.address))
	}
	return cfg, err
}

func (f *ModelFlags) callers(keyDir string) (c auth.Callers, err error) {
	if c.Token, err = f.token(); err != nil || !f.requireKey {
		return c, err
	}
	if keyDir == "" {
		return c, failure.Usagef("--require-key needs a key of the callers' authority: give --tls DIR (see `coordinator keys --help`)")
	}
	c.Keys, err = cli.OpenKey(keyDir, keys.Roles()...)
	return c, err
}

// isToken reports whether s has 16 to 1,000 visible ASCII characters.
// Such a token is hard to guess, and fits into a header.
func isToken(s string) bool {
	invisible := func(r rune) bool { return r < '!' || r > '~' }
	return len(s) >= 16 && len(s) <= 1000 && !strings.ContainsFunc(s, invisible)
}

// token returns "" if there is none. An empty one is an error, so that a failed script does not
// open the server to everyone.
func (f *ModelFlags) token() (string, error) {
	source := tokenVariable
	token, given := os.LookupEnv(tokenVariable)
	if f.tokenFile != "" {
		source, given = "--token-file "+platform.Quote(f.tokenFile), true
		content, err := bounded.ReadFile(f.tokenFile, bounded.Small)
		if err != nil {
			return "", failure.Usagef("--token-file: %w: name a file with the token", err)
		}
		token = string(content)
	}
	if token = strings.TrimSpace(token); given && !isToken(token) {
		return "", failure.Usagef("%s: want a token of 16 to 1,000 ASCII characters without spaces, such as the output of `openssl rand -hex 16`", source)
	}
	return token, nil
}

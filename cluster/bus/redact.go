package bus

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
)

// hidden replaces the user, password or token in a URL.
const hidden = "***"

// Redact hides the user, password or token in every URL of a text: all from the
// scheme to the last @ of the word. Every text about NATS servers that people
// read passes through it. url.URL's Redacted does not suffice, because it shows
// a token, which is a user without a password.
func Redact(text string) string {
	const scheme = "://"
	var b strings.Builder
	for {
		before, rest, found := strings.Cut(text, scheme)
		b.WriteString(before)
		if !found {
			return b.String()
		}
		b.WriteString(scheme)
		word := len(rest)
		if end := strings.IndexAny(rest, " \t\r\n\""); end >= 0 {
			word = end
		}
		if next := strings.Index(rest[:word], scheme); next >= 0 { // a list with commas
			word = next
		}
		if at := strings.LastIndexByte(rest[:word], '@'); at >= 0 {
			b.WriteString(hidden)
			rest = rest[at:]
		}
		text = rest
	}
}

// RedactList returns a list of servers' addresses for display. It also hides
// secrets in addresses without a scheme, which Redact would not find.
func RedactList(urls []string) string {
	shown := make([]string, len(urls))
	for i, address := range urls {
		scheme, server, _ := strings.Cut(withScheme(address), "://")
		if at := strings.LastIndexByte(server, '@'); at >= 0 {
			server = hidden + server[at:]
		}
		shown[i] = scheme + "://" + server
	}
	return strings.Join(shown, ", ")
}

// withScheme adds nats:// to an address without a scheme, as nats.go does.
func withScheme(address string) string {
	if strings.Contains(address, "://") {
		return address
	}
	return "nats://" + address
}

// checkURLs returns an error if an address is not a valid URL. If any address
// has a user, the error repeats none of the list: in an invalid URL it is
// unclear where the secret ends.
func checkURLs(urls []string) error {
	if len(urls) == 0 {
		return errors.New("no address of a NATS server: give one such as nats://127.0.0.1:4222")
	}
	for i, address := range urls {
		u, err := url.Parse(withScheme(address))
		switch {
		case err == nil && u.Hostname() != "" && isPort(u.Port()):
		case strings.Contains(strings.Join(urls, ""), "@"):
			return fmt.Errorf("URL %d of %d for NATS cannot be read: want nats://user:password@host:port, where other characters than letters and digits in user and password are written as %%2C for a comma", i+1, len(urls))
		default:
			return fmt.Errorf("%q is not a URL of a NATS server: want one such as nats://127.0.0.1:4222", address)
		}
	}
	return nil
}

// isPort reports whether a URL's port can be dialled. Without one, NATS uses its default.
func isPort(text string) bool {
	n, err := strconv.ParseUint(text, 10, 16)
	return text == "" || err == nil && n > 0
}

package auth

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"convoy/api"
)

// A URL ends up in terminals and in a Content-Security-Policy, so it has only harmless characters.
var urlPattern = regexp.MustCompile(`^https?://([\w.-]{1,253}|\[[[:xdigit:]:.]+\])(:\d{1,5})?(/[\w.~/-]{0,200})?$`)

// ParseURL reads the URL of a page, and ends it in a slash.
func ParseURL(text string) (*url.URL, error) {
	u, err := url.Parse(strings.TrimRight(text, "/") + "/")
	if err != nil || !urlPattern.MatchString(text) {
		return nil, errors.New("want a URL without query or password, such as https://convoy.example.org")
	}
	if port, err := strconv.Atoi(u.Port()); err == nil && (port < 1 || port > 65535) || net.ParseIP(u.Hostname()).IsUnspecified() {
		return nil, errors.New("want a host and port that a browser can reach")
	}
	return u, nil
}

// Loopback reports whether a host can only mean this machine.
func Loopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

func hostOf(r *http.Request) string { return (&url.URL{Host: r.Host}).Hostname() }

func ownAddresses() (all []net.IP) {
	found, _ := net.InterfaceAddrs() // then there is only loopback
	for _, a := range found {
		if network, is := a.(*net.IPNet); is {
			all = append(all, network.IP)
		}
	}
	return all
}

// specific replaces the address for all interfaces by this machine's first one in a network.
func specific(ip net.IP) net.IP {
	if !ip.IsUnspecified() {
		return ip
	}
	for _, own := range ownAddresses() {
		if own.IsGlobalUnicast() && own.To4() != nil {
			return own
		}
	}
	return net.IPv4(127, 0, 0, 1)
}

// Reachable returns the URL of a coordinator's web UI for a browser on this machine. It is nil if
// the coordinator has no web UI, or only one on the loopback of another machine.
func Reachable(ctx context.Context, r *api.ReplicaStatus) *url.URL {
	u, err := ParseURL(r.GetPage().GetUrl())
	if err != nil || r.GetPage().GetLocal() && !here(ctx, r.GetAddress()) {
		return nil
	}
	return u
}

// here reports whether a host:port is known to be on this machine.
func here(ctx context.Context, address string) bool {
	host, _, _ := net.SplitHostPort(address)
	found, _ := net.DefaultResolver.LookupIP(ctx, "ip", host)
	return slices.ContainsFunc(found, func(ip net.IP) bool { return ip.IsLoopback() || slices.ContainsFunc(ownAddresses(), ip.Equal) })
}

package remote

import (
	"cmp"
	"os"
	"strings"

	"convoy/client"
	"convoy/cmd/internal/cli/joining"
)

// LoginFolder returns the folder of `coordinator login`.
func LoginFolder() (string, error) { return joining.Folder("login") }

// LoggedIn reports whether this user has a login, even a damaged one.
func LoggedIn() bool {
	dir, err := LoginFolder()
	if err != nil {
		return false
	}
	m, err := joining.Load(dir)
	return m != nil || err != nil
}

func (r *Flags) addressGiven() bool {
	return r.Address != client.DefaultAddress || r.addr.Changed || os.Getenv(client.AddressVariable) != ""
}

// UseLogin fills in Address and TLS from the login, unless flags or variables have set them. The
// login's key is only used for the login's cluster.
func (r *Flags) UseLogin() error {
	dir, err := LoginFolder()
	if err != nil || r.login != nil || r.addressGiven() && r.TLS != "" {
		return nil // a user without a home has no login
	}
	m, err := joining.Load(dir)
	if m == nil {
		return err
	}
	if !r.addressGiven() {
		r.Address = strings.Join(m.Addresses(), ",")
	}
	if addresses, _ := client.Addresses(r.Address); m.Has(addresses) { // Dial reports a wrong one
		r.TLS, r.login = cmp.Or(r.TLS, m.Dir), m
	}
	return nil
}

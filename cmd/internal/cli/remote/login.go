package remote

import (
	"cmp"

	"convoy/client"
	"convoy/internal/system/failure"
	"convoy/keys"
)

// LoginFolder returns the folder of `coordinator login`.
func LoginFolder() (string, error) {
	dir, err := keys.ThisAccount().LoginFolder()
	return dir, failure.Usage(err)
}

// LoggedIn reports whether this user has a login, even a damaged one.
func LoggedIn() bool {
	m, err := keys.ThisAccount().Login()
	return m != nil || err != nil
}

// Named reports whether --addr, CONVOY_ADDR or a login names a cluster.
func (r *Flags) Named() bool { return r.addressGiven() || LoggedIn() }

func (r *Flags) addressGiven() bool {
	return r.Address != client.DefaultAddress || r.addr.Changed || client.TargetFromEnvironment().Addresses != ""
}

// UseLogin fills in Address and TLS from the login, unless flags or variables have set them.
func (r *Flags) UseLogin() error {
	if r.target != nil {
		return nil
	}
	t := client.Target{KeyFolder: r.TLS}
	if r.addressGiven() {
		if _, err := client.Addresses(r.Address); err != nil { // an empty --addr must not mean another cluster
			return err
		}
		t.Addresses = r.Address
	}
	t, err := t.WithLogin()
	if err == nil {
		r.target, r.Address, r.TLS = &t, cmp.Or(t.Addresses, r.Address), t.KeyFolder
	}
	return err
}

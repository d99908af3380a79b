package remote

import (
	"cmp"
	"context"
	"os"
	"strings"
	"time"

	"convoy/client"
	"convoy/cmd/internal/cli/joining"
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
	dir, err := LoginFolder()
	if err != nil {
		return false
	}
	m, err := joining.Load(dir)
	return m != nil || err != nil
}

// Named reports whether --addr, CONVOY_ADDR or a login names a cluster.
func (r *Flags) Named() bool { return r.addressGiven() || LoggedIn() }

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
		if r.TLS = cmp.Or(r.TLS, m.Dir); r.TLS == m.Dir { // another key may be for another cluster
			r.login = m
		}
	}
	return nil
}

// learnLimit is how long a command that has succeeded waits to hear of the cluster's members.
const learnLimit = time.Second

// learn keeps the login up to date: the cluster may have new addresses, or a new generation.
func (r *Flags) learn(cl *client.Client, answered bool) {
	if answered && cl.Members() == nil {
		ctx, cancel := context.WithTimeout(context.Background(), learnLimit)
		defer cancel()
		_ = cl.Learn(ctx) // the next command asks again
	}
	_ = r.login.Learn(cl) // the known addresses have just worked
}

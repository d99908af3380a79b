package client

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"convoy/internal/system/platform"
	"convoy/keys"
)

// A Target says which cluster a person means, and which key to show it. Dial and the command line both find it
// with TargetFromEnvironment and WithLogin. So an argument or a flag wins over its environment variable, which wins
// over the login.
type Target struct {
	Addresses string // as for Dial; "" means DefaultAddress
	KeyFolder string // "" means this account's keys on loopback, and no key elsewhere

	login *keys.Membership // nil unless KeyFolder is that of the login
}

// TargetFromEnvironment returns the target that the variables CONVOY_ADDR and CONVOY_TLS name.
func TargetFromEnvironment() Target {
	return Target{Addresses: os.Getenv(AddressVariable), KeyFolder: os.Getenv(keys.Variable)}
}

// WithLogin fills in the empty fields from `coordinator login`. It uses the login's key only for the login's cluster.
func (t Target) WithLogin() (Target, error) {
	if t.Addresses != "" && t.KeyFolder != "" {
		return t, nil
	}
	login, err := keys.ThisAccount().Login()
	if login == nil {
		return t, err
	}
	t.Addresses = cmp.Or(t.Addresses, strings.Join(login.Addresses(), ","))
	if list, _ := Addresses(t.Addresses); !login.Has(list) { // Dial reports a malformed address
		return t, nil
	}
	t.KeyFolder = cmp.Or(t.KeyFolder, login.Dir)
	if t.KeyFolder == login.Dir { // another key may be for another cluster
		t.login = login
	}
	return t, nil
}

// Dial returns a client for the coordinators at addresses, a comma-separated list of host:port (or host, for
// DefaultPort). With "" it finds the cluster as the command line does: it takes the variable CONVOY_ADDR, or else
// the addresses from `coordinator login`, or else DefaultAddress. Options.Keys says how it finds the key.
//
// Dial does not connect: if the cluster cannot be reached, the first call fails.
func Dial(addresses string, o Options) (*Client, error) {
	findsKey := o.Keys == nil && !o.Insecure
	if addresses != "" && !findsKey {
		return Target{Addresses: addresses}.Dial(o)
	}
	t := TargetFromEnvironment()
	t.Addresses = cmp.Or(addresses, t.Addresses)
	t, err := t.WithLogin()
	if err != nil {
		return nil, err
	}
	if !findsKey {
		t = Target{Addresses: t.Addresses}
	}
	return t.Dial(o)
}

// Dial is the function Dial for exactly this target. Options.Keys is the key in KeyFolder, if the caller has opened it.
func (t Target) Dial(o Options) (*Client, error) {
	list, err := Addresses(cmp.Or(t.Addresses, DefaultAddress))
	if err != nil {
		return nil, err
	}
	if o.Keys == nil && t.KeyFolder != "" {
		if o.Keys, err = keys.OpenValid(t.KeyFolder, keys.Roles()...); err != nil {
			return nil, fmt.Errorf("the key in %s: %w", platform.Quote(t.KeyFolder), err)
		}
	}
	if t.login != nil {
		o.OneCluster, o.Identity = true, cmp.Or(o.Identity, t.login.Identity)
	}
	c, err := newClient(list, o)
	if err == nil {
		c.target = t
	}
	return c, err
}

// closingLearnLimit is how long Close waits to hear of the cluster's members.
const closingLearnLimit = time.Second

// updateStoredKey keeps the folder of the client's key usable. It renews the key if that is due. It also saves the
// login, because the cluster may have new addresses, or a new generation. It asks only a cluster that answers.
func (c *Client) updateStoredKey() {
	answers := c.answers.Swap(false)
	if answers && c.target.KeyFolder != "" && c.keys.Due() {
		if err := c.RefreshKey(context.Background()); err != nil && c.warn != nil {
			c.warn(err)
		}
	}
	if c.target.login == nil {
		return
	}
	if answers && c.Members() == nil {
		ctx, cancel := context.WithTimeout(context.Background(), closingLearnLimit)
		defer cancel()
		_ = c.Learn(ctx) // the next client asks again
	}
	login := *c.target.login                    // other clients may share the target
	_ = login.Update(c.Identity(), c.Members()) // the known addresses have just worked
}

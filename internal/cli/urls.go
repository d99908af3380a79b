package cli

import (
	"strings"

	"convoy/internal/cluster/bus"
)

// URLs is the value of a flag that lists NATS servers. It accepts any text, because pflag's
// error would repeat the value with its password. bus.Dial reports errors without it.
type URLs struct {
	List  []string
	given bool // List is not the default any more
}

// Set adds servers. The first call replaces the default.
func (u *URLs) Set(text string) error {
	if !u.given {
		u.List, u.given = nil, true
	}
	for address := range strings.SplitSeq(text, ",") {
		if address = strings.TrimSpace(address); address != "" {
			u.List = append(u.List, address)
		}
	}
	return nil
}

// String lists the servers without users and passwords.
func (u *URLs) String() string { return bus.RedactList(u.List) }

// Type returns the name of the value in the help text.
func (u *URLs) Type() string { return "URLs" }

package keys

import (
	"path/filepath"
	"slices"

	"convoy/internal/system/platform"
)

// MembershipFile lies beside the files of a key that came from a token. It is a JSON object with the
// fields of KnownAddresses, among others.
const MembershipFile = "cluster.json"

// KnownAddresses says where the coordinators of a key's cluster are.
type KnownAddresses struct {
	Typed   []string `json:"typed"`   // addresses from the command line; behind a tunnel only these work
	Learned []string `json:"learned"` // the coordinators' own addresses
}

// Addresses returns all known addresses of coordinators, the typed ones first.
func (k KnownAddresses) Addresses() []string {
	all := slices.Clone(k.Typed)
	for _, a := range k.Learned {
		if !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	return all
}

// Has reports whether one of the addresses is known as this cluster's.
func (k KnownAddresses) Has(addresses []string) bool {
	return slices.ContainsFunc(k.Addresses(), func(a string) bool { return slices.Contains(addresses, a) })
}

// LoginFolder returns the folder of the key from `coordinator login`.
func (a Account) LoginFolder() (string, error) { return a.ConfigFolder("login") }

// LoginKey returns the key of the account's login if its cluster has one of the addresses, or else nil.
func (a Account) LoginKey(addresses []string) (*Ring, error) {
	dir, err := a.LoginFolder()
	if err != nil {
		return nil, nil // an account without a home has no login
	}
	var known KnownAddresses
	if platform.ReadJSON(filepath.Join(dir, MembershipFile), &known) != nil || !known.Has(addresses) {
		return nil, nil // a damaged login names no cluster
	}
	return Open(dir)
}

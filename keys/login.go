package keys

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
)

// MembershipFile lies beside the files of a key that came from a token. It has a Membership as JSON.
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

// Login returns the membership that `coordinator login` has stored, or nil if there is none.
func (a Account) Login() (*Membership, error) {
	dir, err := a.LoginFolder()
	if err != nil {
		return nil, nil // an account without a home has no login
	}
	return LoadMembership(dir)
}

// Membership is what the holder of a key knows of its cluster.
type Membership struct {
	Dir     string `json:"-"` // the key's folder
	Cluster string `json:"cluster"`
	// Identity tells the cluster from others with the same authority. Earlier releases saved none.
	Identity string `json:"identity,omitempty"`
	// Token is the ID of a worker's last token. Only another one takes it to another cluster.
	Token string `json:"token,omitempty"`
	KnownAddresses
	// A coordinator also keeps its own addresses.
	Listen    string `json:"listen,omitempty"`
	Advertise string `json:"advertise,omitempty"`
	// OwnAddress says that Advertise was an address of this machine, and not that of a NAT before it.
	OwnAddress bool `json:"own_address,omitempty"`
}

// LoadMembership returns the membership in a folder, or nil if there is none.
func LoadMembership(dir string) (*Membership, error) {
	path := filepath.Join(dir, MembershipFile)
	m := &Membership{Dir: dir}
	err := platform.ReadJSON(path, m)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil && m.Cluster == "" {
		err = errors.New("it names no cluster")
	}
	if err != nil {
		return nil, failure.Usagef("%s: %w: remove that file, and join again with a token", platform.Quote(path), err)
	}
	return m, nil
}

// Save writes the membership as a whole.
func (m *Membership) Save() error {
	text, err := json.MarshalIndent(m, "", "  ")
	if err == nil {
		err = platform.WriteFile(filepath.Join(m.Dir, MembershipFile), append(text, '\n'), 0o600)
	}
	if err != nil {
		return fmt.Errorf("save the cluster's addresses: %w", err)
	}
	return nil
}

// Update saves the cluster's identity and its coordinators, if they have changed.
func (m *Membership) Update(identity string, members []string) error {
	if len(members) == 0 || slices.Equal(members, m.Learned) && identity == m.Identity {
		return nil
	}
	m.Identity, m.Learned = identity, members
	return m.Save()
}

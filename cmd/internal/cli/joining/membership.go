// Package joining has the flags by which a process or a person joins a cluster with a token, and
// the folder that makes a second token unnecessary.
package joining

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"go.uber.org/zap"

	"convoy/client"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/keys"
)

// Folder returns a folder within the user's configuration.
func Folder(name string) (string, error) {
	dir, err := keys.ThisAccount().ConfigFolder(name)
	return dir, failure.Usage(err)
}

// Membership is what the holder of a key knows of its cluster.
type Membership struct {
	Dir     string `json:"-"` // the key's folder
	Cluster string `json:"cluster"`
	// Identity tells the cluster from others with the same authority. Earlier releases saved none.
	Identity string `json:"identity,omitempty"`
	// Token is the ID of a worker's last token. Only another one takes it to another cluster.
	Token string `json:"token,omitempty"`
	keys.KnownAddresses
	// A coordinator also keeps its own addresses.
	Listen    string `json:"listen,omitempty"`
	Advertise string `json:"advertise,omitempty"`
	// OwnAddress says that Advertise was an address of this machine, and not that of a NAT before it.
	OwnAddress bool `json:"own_address,omitempty"`
}

// Load returns the membership in a folder, or nil if there is none.
func Load(dir string) (*Membership, error) {
	path := filepath.Join(dir, keys.MembershipFile)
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
		err = platform.WriteFile(filepath.Join(m.Dir, keys.MembershipFile), append(text, '\n'), 0o600)
	}
	if err != nil {
		return fmt.Errorf("save the cluster's addresses: %w", err)
	}
	return nil
}

// Pin returns the options of a client that stays with this cluster.
func (m *Membership) Pin(o client.Options) client.Options {
	o.OneCluster, o.Identity = true, m.Identity
	return o
}

// Learn saves what a client with Pin has heard of the cluster.
func (m *Membership) Learn(cl *client.Client) error { return m.Update(cl.Identity(), cl.Members()) }

// Update saves the cluster's identity and its coordinators, if they have changed.
func (m *Membership) Update(identity string, members []string) error {
	if len(members) == 0 || slices.Equal(members, m.Learned) && identity == m.Identity {
		return nil
	}
	m.Identity, m.Learned = identity, members
	return m.Save()
}

const learnEvery = 5 * time.Second

// Keep calls Learn until ctx ends, and once more then.
func (m *Membership) Keep(ctx context.Context, cl *client.Client, log *zap.Logger) {
	for ticks := time.Tick(learnEvery); ctx.Err() == nil; {
		select {
		case <-ticks:
		case <-ctx.Done():
		}
		if err := m.Learn(cl); err != nil {
			log.Warn("a restart will not know the present coordinators", zap.Error(err))
		}
	}
}

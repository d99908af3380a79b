// Package joining has the flags by which a process or a person joins a cluster with a token, and
// the folder that makes a second token unnecessary.
package joining

import (
	"context"
	"time"

	"go.uber.org/zap"

	"convoy/client"
	"convoy/internal/system/failure"
	"convoy/keys"
)

// Folder returns a folder within the user's configuration.
func Folder(name string) (string, error) {
	dir, err := keys.ThisAccount().ConfigFolder(name)
	return dir, failure.Usage(err)
}

// Membership adds to the stored membership what needs a client.
type Membership struct{ keys.Membership }

// Load returns the membership in a folder, or nil if there is none.
func Load(dir string) (*Membership, error) {
	m, err := keys.LoadMembership(dir)
	if m == nil {
		return nil, err
	}
	return &Membership{*m}, nil
}

// Pin returns the options of a client that stays with this cluster.
func (m *Membership) Pin(o client.Options) client.Options {
	o.OneCluster, o.Identity = true, m.Identity
	return o
}

// Learn saves what a client with Pin has heard of the cluster.
func (m *Membership) Learn(cl *client.Client) error { return m.Update(cl.Identity(), cl.Members()) }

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

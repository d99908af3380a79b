package inspect

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"convoy/data"
	"convoy/digest"
	"convoy/internal/runs/rundir"
)

// runDepth is how many folders above a checkpoint to search for its run's.
const runDepth = 4

// manifestsDir is the folder of the manifests in a data.Store.
const manifestsDir = "manifests"

// store returns the data store of the checkpoint's run and the manifest of its data, nil if
// there is none.
func (t *Trained) store() (*data.Store, *data.Manifest, error) {
	sum, err := digest.Parse(t.Recipe.Data.Manifest)
	if err != nil {
		return nil, nil, err
	}
	return storeAround(filepath.Dir(t.File), sum)
}

// storeAround searches dir and the folders above it for a data store with the manifest sum. It
// returns nil if there is none.
func storeAround(dir string, sum digest.Sum) (*data.Store, *data.Manifest, error) {
	for range runDepth {
		store := filepath.Join(dir, rundir.Data)
		if _, err := os.Stat(filepath.Join(store, manifestsDir, sum.String())); err == nil {
			s, err := data.OpenStore(store)
			if err != nil {
				return nil, nil, err
			}
			m, err := s.Manifest(sum)
			return s, &m, err
		}
		dir = filepath.Join(dir, "..")
	}
	return nil, nil, nil
}

// findManifest returns the manifest of the data that the network was trained on, nil if it is
// not found.
func (t *Trained) findManifest() (*data.Manifest, error) {
	if data.Builtin(t.Recipe.Data.Name) {
		set, err := t.Set()
		if err != nil {
			return nil, err
		}
		return &set.Manifest, nil
	}
	_, m, err := t.store()
	return m, err
}

// Set opens the data set that the network was trained on: built in, or from the run's shards.
// Those are read when they are needed, so check the set's Err afterwards.
func (t *Trained) Set() (*data.Set, error) {
	d := t.Recipe.Data
	if data.Builtin(d.Name) {
		set, err := data.Open(d.Name, "")
		if err == nil && set.Manifest.Digest().String() != d.Manifest {
			err = fmt.Errorf("data set %s is not the one that %s was trained on: use the release that trained it", d.Name, t.File)
		}
		return set, err
	}
	store, m, err := t.store()
	if err != nil {
		return nil, err
	}
	if m == nil {
		return nil, fmt.Errorf("data set %s is not in a run's folder around %s: name it with --data", d.Name, t.File)
	}
	return lazily(store, *m)
}

// lazily opens a set in a store for reading in order. It ends at its first error.
func lazily(store *data.Store, m data.Manifest) (*data.Set, error) {
	life, fail := context.WithCancelCause(context.Background())
	lazy, err := data.Lazily(life, m, m.IndexBytes()+m.Needs(1), folder{store, fail})
	if err != nil {
		return nil, err
	}
	return lazy.Set(), nil
}

// Accepts returns an error if the network cannot classify a data set's examples.
func (t *Trained) Accepts(m data.Manifest) error {
	d := t.Recipe.Data
	if m.Channels != d.Channels || m.Height != d.Height || m.Width != d.Width {
		return fmt.Errorf("data set %s has images of %d×%d×%d, the network was trained on %d×%d×%d: name a set of the same shape",
			m.Name, m.Channels, m.Height, m.Width, d.Channels, d.Height, d.Width)
	}
	if m.Classes != d.Classes {
		return fmt.Errorf("data set %s has %d classes, the network %d: name a set of the same classes", m.Name, m.Classes, d.Classes)
	}
	return nil
}

// SetManifest names the classes as in a data set, which the network must accept. A checkpoint outside
// its run's folder needs the manifest of the set that it was trained on; SetManifest provides it if
// m is that set.
func (t *Trained) SetManifest(m data.Manifest) error {
	if err := t.Accepts(m); err != nil {
		return err
	}
	if m.Digest().String() == t.Recipe.Data.Manifest {
		t.manifest = &m
	}
	t.names = classNames(m)
	return nil
}

// SetData is SetManifest for an open data set. Its examples then show which form pictures should have.
func (t *Trained) SetData(set *data.Set) error {
	if err := t.SetManifest(set.Manifest); err != nil {
		return err
	}
	if t.manifest != nil && t.manifest.Digest() == set.Manifest.Digest() {
		t.examples = set
	}
	return nil
}

package scoring

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"convoy/digest"
	"convoy/internal/cluster/shardstore"
	"convoy/internal/data/core"
	"convoy/internal/formats/rundir"
	"convoy/internal/notice"
	"convoy/internal/system/failure"
	"convoy/job"
	"convoy/models"
)

// runDepth is how many folders above a checkpoint to search for its run's.
const runDepth = 4

// manifestsDir is the folder of the manifests in a core.Store.
const manifestsDir = "manifests"

// storeAround searches dir and the folders above it for a data store with the manifest of a digest.
// It returns nil if there is none.
func storeAround(dir, manifest string) (*shardstore.Store, *core.Manifest, error) {
	sum, err := digest.Parse(manifest)
	if err != nil {
		return nil, nil, err
	}
	for range runDepth {
		store := filepath.Join(dir, rundir.Data)
		if _, err := os.Stat(filepath.Join(store, manifestsDir, sum.String())); err == nil {
			s, err := shardstore.OpenAllowingRecordedLocations(store)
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

// findData looks for the data set that the network was trained on: built in, or in the run's
// folder around the checkpoint. It is not an error if there is none.
func (t *Network) findData() error {
	d := t.Recipe.Data
	if core.Builtin(d.Name) {
		if !t.TrainedOn(core.Digits().Manifest) {
			return fmt.Errorf("data set %s is not the one that %s was trained on: use the release that trained it", d.Name, t.File)
		}
		return t.SetData(core.Digits())
	}
	store, m, err := storeAround(filepath.Dir(t.File), d.Manifest)
	if err != nil || m == nil {
		return err
	}
	return t.SetShards(*m, func(sha digest.Sum) ([]byte, error) {
		shard, err := store.ReadShard(context.Background(), sha)
		return shard, failure.Usage(err)
	}, func() ([]byte, error) { return store.PackedNames(m.Digest()) })
}

// search looks for the network's data set in the places that have not been tried.
func (t *Network) search() (err error) {
	for len(t.searches) > 0 && t.examples == nil && err == nil {
		next := t.searches[0]
		t.searches = t.searches[1:]
		err = next()
	}
	return err
}

// SearchAlso adds a way to find the network's data set, which calls SetShards. With a card, it is
// tried only when examples are needed.
func (t *Network) SearchAlso(find func() error) error {
	t.searches = append(t.searches, find)
	if t.card != nil {
		return nil
	}
	return t.search()
}

// Set returns the data set that the network was trained on. It may read its shards only when they
// are needed, so check its Err afterwards.
func (t *Network) Set() (*core.Set, error) {
	switch err := t.search(); {
	case err != nil:
		return nil, err
	case t.IsPublished():
		return nil, fmt.Errorf("%s has published weights, which come without a data set: name one with --data", t.File)
	case t.examples == nil:
		return nil, fmt.Errorf("data set %s is not in a run's folder around %s: name it with --data", t.Recipe.Data.Name, t.File)
	}
	return t.examples, nil
}

// SetShards is SetData for a set whose shards get reads. It is called only for those that are used.
// names is for core.Set.UseNames.
func (t *Network) SetShards(m core.Manifest, get func(digest.Sum) ([]byte, error), names func() ([]byte, error)) error {
	set, err := InOrder(m, get, names)
	if err != nil {
		return err
	}
	return t.SetData(set)
}

// InOrder opens the labelled examples of a set, for all threads to read in order. Its arguments are those
// of SetShards.
func InOrder(m core.Manifest, get func(digest.Sum) ([]byte, error), names func() ([]byte, error)) (*core.Set, error) {
	set, err := AllInOrder(m, get, names)
	if err != nil {
		return nil, err
	}
	return core.Labelled(set), nil
}

// AllInOrder is InOrder with the unlabelled examples.
func AllInOrder(m core.Manifest, get func(digest.Sum) ([]byte, error), names func() ([]byte, error)) (*core.Set, error) {
	set, err := lazily(m, m.Needs(max(1, runtime.GOMAXPROCS(0)/2)), get) // a shard for each thread, and some to spare
	if err != nil {
		return nil, err
	}
	set.UseNames(names)
	return set, nil
}

// lazily opens a set for reading in order, with limit bytes of shards in memory. It ends at its
// first error.
func lazily(m core.Manifest, limit int64, get func(digest.Sum) ([]byte, error)) (*core.Set, error) {
	life, fail := context.WithCancelCause(context.Background())
	lazy, err := core.Lazily(life, m, limit, shardSource{get, fail})
	if err != nil {
		return nil, err
	}
	return lazy.Set(), nil
}

type shardSource struct {
	get  func(digest.Sum) ([]byte, error)
	fail context.CancelCauseFunc
}

func (s shardSource) Get(_ context.Context, sha digest.Sum) ([]byte, error) { return s.get(sha) }

func (s shardSource) Trouble(err error) { s.fail(err) }

// photosOf returns a split of the set m, with images that say their size.
func photosOf(s core.Split, m core.Manifest) core.Photos {
	if photos, ok := s.(core.Photos); ok {
		return photos
	}
	return oneSize{s, m}
}

type oneSize struct {
	core.Split
	m core.Manifest
}

func (s oneSize) Photo(i int, p *core.Photo) (label int) {
	n := s.m.ImageBytes()
	*p = core.Photo{Pixels: slices.Grow(p.Pixels[:0], n)[:n], Height: s.m.Height, Width: s.m.Width}
	return s.Example(i, p.Pixels)
}

// SameSet reports whether m describes a recipe's data set, with or without its unlabelled examples. Its
// folder may have been renamed.
func SameSet(m core.Manifest, d job.Data) bool {
	m.Name = d.Name
	if d.Unlabelled > 0 && m.Unlabelled == 0 {
		m.Generator = 0 // the built-in set has lost it with them
		return m.Digest().String() == d.LabelledManifest
	}
	return m.Digest().String() == d.Manifest
}

// TrainedOn reports whether m describes the data set that the network was trained on.
func (t *Network) TrainedOn(m core.Manifest) bool { return SameSet(m, t.Recipe.Data) }

// SetManifest tells the network about a data set. A checkpoint without a card needs the
// manifest of the set that it was trained on; SetManifest provides it if m is that set. Another set
// only names the classes of such a checkpoint, by value or in its order.
func (t *Network) SetManifest(m core.Manifest) error {
	if t.TrainedOn(m) {
		t.manifest = &m
		if !t.ownNames {
			t.names = ClassNamesOf(m)
		}
		return nil
	}
	if t.KnowsNames() {
		return nil
	}
	found, err := t.match(m)
	if err == nil && named(m) {
		t.names = ClassNamesOf(core.Manifest{Classes: len(t.names)})
		for i, class := range found.classes {
			t.names[class] = m.ClassNames[i]
		}
	}
	return err
}

// NamingNote tells the user what SetManifest did with a set that is not the network's own.
func (t *Network) NamingNote(m core.Manifest) notice.Notice {
	if t.TrainedOn(m) {
		return notice.Notice{}
	}
	other := func(outcome string) notice.Notice {
		return notice.Notef("named_by_other_set", "%s is not the data set that the network was trained on, %s", m.Name, outcome)
	}
	if !t.KnowsNames() && named(m) {
		if found, err := t.match(m); err == nil && found.byValue {
			return other("whose classes have no names, so its labels name them by value")
		}
		return other("whose names of classes are not known, so its names are taken by position").Advise("check that their order is that of training")
	}
	return other("so it does not name the classes")
}

// SetData is SetManifest for an open data set. Its examples then show which form images should have.
func (t *Network) SetData(set *core.Set) error {
	if err := t.SetManifest(set.Manifest); err != nil {
		return err
	}
	if t.TrainedOn(set.Manifest) {
		t.examples = set
	}
	return nil
}

// input returns how examples become the network's input, with the mean and standard deviation that
// normalise them. If those are of the training data, a network without a card needs its manifest.
func (t *Network) input() (in job.Input, mean, std []float64, err error) {
	if in, err = models.InputOf(t.Recipe); err != nil {
		return in, nil, nil, err
	}
	switch {
	case t.card != nil:
		if t.card.Input.Fit == job.FitBorder {
			in.Fit = job.FitBorder
		}
		return in, t.card.Input.Mean, t.card.Input.Std, nil
	case t.manifest != nil:
		mean, std, err = core.InputMoments(*t.manifest, in)
	case in.Normalize == job.NormalizeSet:
		err = fmt.Errorf("%s takes inputs normalised by the mean and deviation of data set %s, which is not in a run's folder around it: name it with --data", t.File, t.Recipe.Data.Name)
	default:
		mean, std, err = core.InputMoments(core.Manifest{Channels: t.Recipe.Data.Channels}, in)
	}
	return in, mean, std, err
}

// preparation returns the recipe's preparation of examples for an evaluation.
func (t *Network) preparation() (*core.Preparation, error) {
	in, mean, std, err := t.input()
	if err != nil {
		return nil, err
	}
	return core.EvaluationOf(t.Recipe.Data, AsPredicted(in, t.Recipe.Data), mean, std), nil
}

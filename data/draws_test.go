package data_test

import (
	"bytes"
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"convoy/data"
	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

func openScript(t *testing.T, s datafiles.Script, o data.Options) *data.Set {
	t.Helper()
	o.FitHeight, o.FitWidth = s.Side, s.Side
	set, err := data.OpenWith(t.Context(), "script", s.Write(t), o)
	if err != nil {
		t.Fatal(err)
	}
	return set
}

// checkDraws checks that the splits have each item once, and that each epoch reads its draw of the training items.
func checkDraws(t *testing.T, s datafiles.Script, set *data.Set) {
	t.Helper()
	targets, err := core.TargetsOf(t.Context(), set)
	if err != nil {
		t.Fatal(err)
	}
	itemsOf := func(split core.Split, draw int) (items []int) {
		var p core.Photo
		for i := 0; split != nil && i < split.Len(); i++ {
			target := core.ReadImage(set, split, i, &p)
			if s.Numbers {
				target = int(targets.Value(target).Numbers[0])
			}
			item := int(p.Pixels[0])
			if !bytes.Equal(p.Pixels, s.Image(item, draw).Pix) || target != s.Target(item, draw) {
				t.Fatalf("%+v: item %d has draw %d and the target %d, want draw %d", s, item, p.Pixels[1], target, draw)
			}
			items = append(items, item)
		}
		return items
	}
	trained := itemsOf(set.Train, 0)
	all := slices.Sorted(slices.Values(slices.Concat(trained, itemsOf(set.Val, 0), itemsOf(set.Test, 0))))
	if n := s.Trained + s.Tested; len(all) != n || len(slices.Compact(all)) != n {
		t.Errorf("%+v: the splits have the items %v", s, all)
	}
	for epoch := range s.Draws + 2 {
		if got := itemsOf(core.TrainingIn(set, epoch), epoch%s.Draws); !slices.Equal(got, trained) {
			t.Errorf("%+v: epoch %d has the items %v, want %v", s, epoch, got, trained)
		}
	}
}

func TestEpochsReadTheirDraws(t *testing.T) {
	for _, s := range []datafiles.Script{
		{Trained: 20, Tested: 3, Draws: 3, Side: 4},
		{Trained: 20, Draws: 2, Side: 4, Numbers: true},
		{Trained: 20, Draws: 3, Side: 4, Ragged: true},
	} {
		set := openScript(t, s, data.Options{})
		checkDraws(t, s, set)
		checkDraws(t, s, openScript(t, s, data.Options{Val: job.ValidationUnit / 4, Shuffle: true}))
		if m := set.Manifest; m.HasPhotos() != s.Ragged || s.Numbers && m.Ranges[0][1] < 100 {
			t.Errorf("%+v gives %+v", s, m)
		}
		divided, err := set.WithValidation(t.Context(), job.ValidationUnit/4, nil)
		if err != nil {
			t.Fatal(err)
		}
		checkDraws(t, s, divided)
	}
}

func TestImportsKeepTheirDraws(t *testing.T) {
	s, dir := datafiles.Script{Trained: 6, Tested: 2, Draws: 2, Side: 100}, filepath.Join(t.TempDir(), "imported")
	if _, err := data.ImportFiles(t.Context(), "script", s.Write(t), dir, data.Options{}); err != nil {
		t.Fatal(err)
	}
	set, err := data.Open("script", dir)
	if err != nil {
		t.Fatal(err)
	}
	checkDraws(t, s, set)
}

// Weights that have trained on held-out items normally make a job hold out others.
func TestHeldOutItemsWithoutDrawsStayHeldOut(t *testing.T) {
	s := datafiles.Script{Trained: 20, Draws: 2, Side: 8}
	set := openScript(t, s, data.Options{})
	seen, err := core.Seen(nil).With(t.Context(), openScript(t, datafiles.Script{Trained: 19, Tested: 1, Side: 8}, data.Options{}), nil)
	if err == nil {
		set, err = set.After(t.Context(), seen, nil)
	}
	if err == nil {
		set, err = set.Divided(t.Context(), data.Options{})
	}
	if err != nil || set.Leaks.Trained.Test == 0 {
		t.Fatalf("no leak is counted (%v)", err)
	}
	checkDraws(t, s, set)
}

// shardLog is a core.Source that records the shards that were read.
type shardLog struct {
	set  *data.Set
	lock sync.Mutex
	read map[int]bool
}

func (l *shardLog) Get(_ context.Context, sum digest.Sum) ([]byte, error) {
	l.lock.Lock()
	defer l.lock.Unlock()
	at := slices.IndexFunc(l.set.Manifest.Shards, func(s data.Shard) bool { return s.Digest() == sum })
	l.read[at] = true
	return l.set.Shard(l.set.Manifest.Shards[at])
}

func (*shardLog) Trouble(err error) { panic(err) }

func TestAnEpochReadsOnlyTheShardsOfItsDraw(t *testing.T) {
	s := datafiles.Script{Trained: 5, Tested: 1, Draws: 3, Side: 1000} // three images fit into a shard
	source := &shardLog{set: openScript(t, s, data.Options{})}
	m := source.set.Manifest
	for epoch, want := range [][]int{{0, 1}, {3, 4}, {5, 6}, {0, 1}} {
		source.read = map[int]bool{}
		lazy, err := core.Lazily(t.Context(), m, m.Needs(1), source)
		if err != nil {
			t.Fatal(err)
		}
		order, examples, pixels := core.NewOrder(m, 1, 1, epoch), core.TrainingIn(lazy.Set(), epoch), make([]byte, m.ImageBytes())
		for position := range m.Train {
			i := order.At(position)
			examples.Example(i, pixels)
			if at := order.Shards(order.Window(position))[0]; !source.read[at] || int(pixels[0]) != s.Tested+i {
				t.Errorf("epoch %d, example %d: item %d, and its window has shard %d", epoch, i, pixels[0], at)
			}
		}
		if got := slices.Sorted(maps.Keys(source.read)); !slices.Equal(got, want) {
			t.Errorf("epoch %d reads the shards %v, want %v", epoch, got, want)
		}
	}
}

func TestManifestsWithMisplacedDraws(t *testing.T) {
	m := openScript(t, datafiles.Script{Trained: 4, Tested: 1, Draws: 3, Side: 4}, data.Options{}).Manifest
	for want, change := range map[string]func(*data.Manifest){
		"1 draws":                 func(m *data.Manifest) { m.Draws = 1 },
		"4 draws examples from 4": func(m *data.Manifest) { m.Draws = 2 },
		"want draw 3 in shards":   func(m *data.Manifest) { m.Draws = 4 },
		"after the further draws": func(m *data.Manifest) { m.Shards[1], m.Shards[2] = m.Shards[2], m.Shards[1] },
	} {
		changed := m
		changed.Shards = slices.Clone(m.Shards)
		change(&changed)
		datafiles.CheckError(t, changed.Check(), []string{want})
	}
}

func TestBrokenDrawsAreNotSkipped(t *testing.T) {
	path := datafiles.Script{Trained: 4, Tested: 1, Draws: 2, Side: 4}.Write(t)
	content, err := os.ReadFile(path)
	if err == nil {
		clear(content[bytes.LastIndex(content, []byte("IDAT")):][:12])
		err = os.WriteFile(path, content, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	_, err = data.OpenWith(t.Context(), "script", path, data.Options{SkipDamaged: true})
	datafiles.CheckError(t, err, []string{"data[1] (example 1, draw 1)", "cannot be skipped"})
}

package core

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/zeebo/xxh3"

	"convoy/internal/data/dataset"
	"convoy/internal/data/resize"
	"convoy/internal/data/similar"
	"convoy/internal/data/split"
	"convoy/internal/system/host"
)

// Seen remembers the images that have trained, validated and tested a network's weights, so that
// they are recognised under other names, labels and sizes. It has an element for each data set, the
// oldest first, with about 400 bytes for an image. It can be stored.
type Seen [][]byte

// An image's record in Seen is its split.Role, the hash of its path, and its similar.Print.
const (
	seenName  = 1
	seenPrint = seenName + 8
	seenBytes = seenPrint + len(similar.Print{})
)

// With returns s and the images of a later set. It forgets earlier records that add nothing to
// those, so it stays small while a set grows. p may be nil.
func (s Seen) With(ctx context.Context, set *Set, p Progress) (with Seen, err error) {
	present, err := set.named(ctx, p)
	if err != nil {
		return nil, err
	}
	latest := make([]byte, 0, len(present.Prints)*seenBytes)
	for at := range present.Prints {
		name, _ := set.Manifest.counts().Locate(at)
		latest = append(latest, byte(slices.Index(dataset.Splits, name)))
		latest = append(binary.LittleEndian.AppendUint64(latest, present.Names[at]), present.Prints[at][:]...)
	}
	for _, records := range s {
		known := make([]bool, len(records)/seenBytes)
		err := similar.Recognise(ctx, namedIn(records), present, func(was, is int, sure bool) {
			known[was] = known[was] || sure && latest[is*seenBytes] <= records[was*seenBytes]
		})
		if err != nil {
			return nil, err
		}
		var kept []byte
		for was := range known {
			if !known[was] {
				kept = append(kept, records[was*seenBytes:][:seenBytes]...)
			}
		}
		if kept != nil {
			with = append(with, kept)
		}
	}
	return append(with, latest), nil
}

func namedIn(records []byte) similar.Named {
	n := similar.Named{Prints: make([]similar.Print, len(records)/seenBytes), Names: make([]uint64, len(records)/seenBytes)}
	for i := range n.Prints {
		record := records[i*seenBytes:]
		n.Names[i], n.Prints[i] = binary.LittleEndian.Uint64(record[seenName:]), similar.Print(record[seenPrint:])
	}
	return n
}

// named returns the prints and names of all examples.
func (s *Set) named(ctx context.Context, p Progress) (n similar.Named, err error) {
	counts := s.Manifest.counts()
	if err := host.Afford(fmt.Sprintf("recognising %d images", counts.All()), int64(counts.All())*int64(4*seenBytes), "use another machine"); err != nil {
		return n, err
	}
	n = similar.Named{Prints: make([]similar.Print, counts.All()), Names: make([]uint64, counts.All())}
	files, _ := s.allFiles() // without their names, images are recognised by their pixels
	for at, file := range files {
		n.Names[at] = xxh3.HashString(file)
	}
	advance := begin(p, StageThumbnails, counts.All())
	for _, name := range dataset.Splits {
		prints := n.Prints[counts.Start(name):]
		err := s.eachImage(ctx, name, counts.Len(name), advance, func(i int, image resize.Planes, _ int) error {
			prints[i] = similar.PrintOf(image)
			return nil
		})
		if err != nil {
			return n, err
		}
	}
	return n, nil
}

// After returns the set for a job whose weights have seen some images. The result has the same
// examples and files as s, and counts Leaks.Trained. Its Divided takes the trained images out of the
// splits that were set aside. p may be nil.
func (s *Set) After(ctx context.Context, seen Seen, p Progress) (*Set, error) {
	after := *s
	if len(seen) == 0 {
		return &after, nil
	}
	after.uncorrected = s.uncorrected.then(func(ctx context.Context, u *Set) (*Set, error) { return u.After(ctx, seen, p) })
	s = Labelled(s)
	present, err := s.named(ctx, p)
	if err != nil {
		return nil, err
	}
	roles, equal := slices.Repeat([]split.Role{split.Unused}, len(present.Prints)), present.Equal()
	recognise := similar.RecogniseCopies
	if s.rules.First() {
		recognise = similar.Recognise
	}
	for _, records := range seen {
		err := recognise(ctx, namedIn(records), present, func(was, is int, sure bool) {
			role := split.Role(records[was*seenBytes])
			if !sure && role == split.Trained {
				role = split.Unsure
			} else if !sure {
				return
			}
			roles[equal[is]] = min(roles[equal[is]], role)
		})
		if err != nil {
			return nil, err
		}
	}
	after.roles = map[string][]split.Role{}
	for at, first := range equal {
		name, _ := s.Manifest.counts().Locate(at)
		after.roles[name] = append(after.roles[name], roles[first])
	}
	after.countTrained()
	return &after, nil
}

// AmongTrained returns, for each example of a split of s, its index among the training examples of an earlier
// set, or -1. It recognises images as After does. p may be nil.
func AmongTrained(ctx context.Context, s *Set, name string, earlier *Set, p Progress) ([]int, error) {
	s, earlier = Labelled(s), Labelled(earlier)
	present, err := s.named(ctx, p)
	if err != nil {
		return nil, err
	}
	before, err := earlier.named(ctx, p)
	if err != nil {
		return nil, err
	}
	type namesake struct {
		image int32
		name  uint64
	}
	equal, byImage, byName := present.Equal(), map[int32]int{}, map[namesake]int{}
	err = similar.Recognise(ctx, before, present, func(was, is int, sure bool) {
		if sure && was < earlier.Manifest.Train {
			byName[namesake{equal[is], before.Names[was]}] = was
			if _, known := byImage[equal[is]]; !known {
				byImage[equal[is]] = was
			}
		}
	})
	indices, start := slices.Repeat([]int{-1}, s.Manifest.Len(name)), s.Manifest.counts().Start(name)
	for i := range indices {
		if was, found := byName[namesake{equal[start+i], present.Names[start+i]}]; found { // among equal images, the name decides
			indices[i] = was
		} else if was, found := byImage[equal[start+i]]; found {
			indices[i] = was
		}
	}
	return indices, err
}

func (s *Set) countTrained() {
	if s.Manifest.TrainAll { // no example is held out
		return
	}
	count := func(name string, role split.Role) int {
		return len(slices.DeleteFunc(slices.Clone(s.roles[name]), func(r split.Role) bool { return r != role }))
	}
	s.Leaks.Trained = Duplicates{count(Val, split.Trained) + count(Val, split.Related), count(Test, split.Trained) + count(Test, split.Related)}
	s.Leaks.Untraced = 100*(count(Val, split.Unsure)+count(Test, split.Unsure)) > s.Manifest.Val+s.Manifest.Test
}

// Trained reports whether After has recognised an example as one that trained the weights.
func (s *Set) Trained(name string, i int) bool {
	return i < len(s.roles[name]) && s.roles[name][i] == split.Trained
}

// hasAvoidableLeaks reports whether the splits that were set aside can be chosen better.
func (s *Set) hasAvoidableLeaks() bool {
	m := s.Manifest
	if m.Draws > 0 { // the held-out examples have lost their further draws, so they cannot train
		return false
	}
	if s.extends && s.breaksUpdate() {
		return true
	}
	untrained := func(name string) bool {
		return slices.ContainsFunc(s.roles[name], func(r split.Role) bool { return r != split.Trained && r != split.Related })
	}
	return m.setAside(s.Leaks.Grouped) && s.groupings[0].Given && !s.separated ||
		m.setAside(s.Leaks.Trained) && (untrained(Train) || m.ValAside != nil && untrained(Val) || m.Validation != nil && untrained(Test))
}

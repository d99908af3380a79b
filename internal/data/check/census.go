package check

import (
	"fmt"
	"slices"

	"github.com/zeebo/xxh3"

	"convoy/internal/data/dataset"
	"convoy/internal/data/shard"
	"convoy/internal/data/similar"
	"convoy/internal/notice"
	"convoy/internal/text/printable"
)

// A Census finds the exact duplicates in a set while its shards are read.
type Census struct {
	counts dataset.Counts
	hashes []xxh3.Uint128
	labels []int32
}

// NewCensus returns an empty Census.
func NewCensus(c dataset.Counts) *Census {
	return &Census{c, make([]xxh3.Uint128, c.All()), make([]int32, c.All())}
}

// Add counts a shard, unless the Census was made without its split. Several goroutines may add different
// shards. A nil Census counts nothing.
func (c *Census) Add(s *shard.Shard) {
	if c == nil || !slices.Contains(dataset.Splits, s.Split) || c.counts.Len(s.Split) == 0 {
		return
	}
	first := c.counts.Start(s.Split) + s.First
	for i := range s.Count {
		c.hashes[first+i], c.labels[first+i] = xxh3.Hash128(s.Reduced(i)), int32(s.Label(i))
	}
}

// splitNouns name the splits in a sentence.
var splitNouns = map[string]string{dataset.Train: "training", dataset.Val: "validation", dataset.Test: "test"}

// SeeCheck is the remedy in a note about duplicates.
const SeeCheck = "see `coordinator data check`"

// These are the names of the notes of Report.
const (
	NoteCopies    = "copies"
	NoteConflicts = "conflicting_labels"
)

// Report returns how many validation and test images equal a training image, and notes about all
// duplicates. It calls files, which returns the paths of a split or nil, only for a note.
func (c *Census) Report(files func(split string) ([]string, error)) (val, test int, notes notice.List) {
	m := c.counts
	leaks, conflicts := map[string][][2]int{}, map[int32]bool{}
	var conflict [2]int
	for at, first := range similar.FirstEqual(c.hashes) {
		if at >= m.Train && int(first) < m.Train {
			split, _ := m.Locate(at)
			leaks[split] = append(leaks[split], [2]int{at, int(first)})
		}
		if c.labels[at] != c.labels[first] {
			if len(conflicts) == 0 {
				conflict = [2]int{int(first), at}
			}
			conflicts[first] = true
		}
	}
	name := func(at int) string {
		split, i := m.Locate(at)
		if paths, err := files(split); err == nil && paths != nil { // a damaged list is reported where it is needed
			return printable.Text(paths[i])
		}
		return fmt.Sprintf("%s image %d", splitNouns[split], i)
	}
	note := func(n notice.Notice, pair [2]int) {
		n.Text += fmt.Sprintf(" (%s = %s)", name(pair[0]), name(pair[1]))
		notes.Add(n.Advise(SeeCheck))
	}
	for _, split := range []string{dataset.Test, dataset.Val} {
		if n := len(leaks[split]); n == 1 {
			note(notice.Detailf(NoteCopies, "1 of %d %s images is a duplicate of a training image", m.Len(split), splitNouns[split]), leaks[split][0])
		} else if n > 1 {
			note(notice.Detailf(NoteCopies, "%d of %d %s images are duplicates of training images", n, m.Len(split), splitNouns[split]), leaks[split][0])
		}
	}
	if n := len(conflicts); n > 0 {
		note(notice.Notef(NoteConflicts, "%s with different labels", counting(n, "image occurs", "images occur")), conflict)
	}
	return len(leaks[dataset.Val]), len(leaks[dataset.Test]), notes
}

//go:build long

package projects

import (
	"encoding/csv"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"convoy/data"
	"convoy/internal/formats/rundir"
	"convoy/internal/runs"
	"convoy/internal/text"
)

// A row is what a run's list of images says about a photo.
type row struct{ label, labelFrom, split, reason, fold, group, isNew string }

const leftOut = "left_out"

func (p *project) readList(m *model) map[string]row {
	f, err := os.Open(filepath.Join(p.dir, m.dir, rundir.Images))
	p.must(err)
	defer func() { p.must(f.Close()) }()
	lines, err := csv.NewReader(f).ReadAll()
	p.must(err)
	list := map[string]row{}
	for _, cells := range lines[1:] {
		list[p.inSet(cells[0])] = row{cells[1], cells[2], cells[3], cells[4], cells[5], cells[6], cells[7]}
	}
	if len(list) != m.photos || len(lines)-1 != m.photos {
		p.t.Fatalf("%s lists %d photos in %d rows, want %d", m.dir, len(list), len(lines)-1, m.photos)
	}
	return list
}

// inSet returns a photo's path below the set's folder. Python names photos from the working directory.
func (p *project) inSet(file string) string {
	return strings.TrimPrefix(strings.TrimPrefix(file, p.dir+"/"), p.set.dir+"/")
}

// checkList compares a run's list of images with what the user did, and with the splits that the run has stored.
func (p *project) checkList(m *model, splits map[string][]string, got *runs.Account) {
	stored := map[string]string{}
	for split, files := range splits {
		for _, file := range files {
			stored[file] = split
		}
	}
	for file, photo := range p.set.photos {
		listed, label := m.list[file], m.labels[file]
		want := listed
		switch want.label, want.split, want.reason = label, stored[file], ""; {
		case photo.rowless:
			want.split, want.reason = leftOut, "no_row"
		case label == "":
			want.split, want.reason = leftOut, "excluded"
		case photo.split != "":
			want.split = photo.split
		}
		if label != "" && p.layout.flags != nil && !strings.EqualFold(listed.group, fmt.Sprint("p", photo.patient)) {
			want.group = fmt.Sprint("p", photo.patient)
		}
		if listed != want {
			p.t.Errorf("%s lists %s as %+v, want %+v", m.dir, file, listed, want)
		}
		corrected := label != "" && label != photo.given
		p.tally.count("corrected rows", corrected)
		if strings.Contains(listed.labelFrom, "correction") != corrected {
			p.t.Errorf("%s takes the label %s of %s from %q, and the user gave it %s", m.dir, label, file, listed.labelFrom, photo.given)
		}
	}
	if got == nil || got.Found != m.photos || got.Trained != len(splits[data.Train]) || got.HeldOut != len(splits[data.Test]) || got.LeftOut != m.photos-len(m.labels) {
		p.t.Fatalf("%s has the account %q, want %d found and %d left out", m.dir, got, m.photos, m.photos-len(m.labels))
	}
}

// checkUpdate wants the photos that no earlier run has seen to be counted, and most of them to train.
func (p *project) checkUpdate(m, earlier *model, got *runs.Account) {
	var added, trained, free int
	for file := range m.labels {
		isNew, listed := !earlier.seen[file], m.list[file]
		if want := text.If(isNew, "yes") + text.If(!isNew, "no"); listed.isNew != want {
			p.t.Errorf("%s lists %s as new: %q, want %s", m.dir, file, listed.isNew, want)
		}
		if !isNew {
			continue
		}
		added++
		if p.set.photos[file].split != data.Test {
			free++
		}
		if listed.split == data.Train {
			trained++
		}
	}
	if got.New == nil || *got.New != added || *got.NewTrained != trained {
		p.t.Errorf("%s has the account %q, want %d new photos of which %d train", m.dir, got, added, trained)
	}
	p.tally.count("updates with new photos", added > 0)
	if 2*trained < free {
		p.t.Errorf("%s trains on only %d of %d new photos", m.dir, trained, free)
	}
}

// checkSides wants each photo in the same split and fold as in an earlier run of the same command, if only
// corrections lie between the two.
func (p *project) checkSides(m *model) {
	for _, earlier := range p.models {
		if earlier == m || earlier.fromScratch != m.fromScratch || earlier.photos != m.photos {
			continue
		}
		p.tally.count("runs that differ only in corrections", earlier.digest != m.digest)
		for file, before := range earlier.list {
			after := m.list[file]
			if before.split != leftOut && after.split != leftOut && (before.split != after.split || before.fold != after.fold) {
				p.t.Errorf("corrections have moved %s from %+v in %s to %+v in %s", file, before, earlier.dir, after, m.dir)
			}
		}
	}
}

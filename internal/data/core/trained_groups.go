package core

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/zeebo/xxh3"

	"convoy/internal/data/dataset"
	"convoy/internal/data/split"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/system/platform"
)

// A later data set may have new images of a patient, and none of those that have trained a model. Only the patient's
// name shows that. So a run stores the names of its trained groups, as hashes.

// TrainedGroups has the hashes of the names of the groups that have trained a network's weights. It can be stored.
type TrainedGroups []uint64

// trainedGroupsFile is in the folder of WriteGroups.
const trainedGroupsFile = "trained.json"

// personal matches the detected groups whose names mean the same in another data set. Numbers of slides or videos
// may restart in each.
var personal = regexp.MustCompile(`(?i)patient|subject|participant|person|lesion`)

// eachGroupName passes the hash of each group's name of each labelled example of a split to see. It leaves out the
// groups that have only numbers: those of DICOM headers, of a table's rows, and of an imported set's columns.
func (s *Set) eachGroupName(name string, see func(i int, hash uint64)) {
	files, _ := Labelled(s).Files(name) // they were read for the groupings
	for _, g := range lists.Where(s.groupings, func(g split.Grouping) bool { return g.Given }) {
		if g.Pattern != "" {
			g.Of, _ = reading.Pattern("", g.Pattern) // it has been checked
		} else if s.LabelsFrom == "" || g.Column == dataset.Patients || g.Column == dataset.Rows {
			continue
		}
		lasting := !g.Detected || personal.MatchString(g.Column)
		for i, file := range files {
			if group := g.Of(file); group != "" && (lasting || g.Pattern != "" && personal.MatchString(group)) {
				see(i, xxh3.HashString(g.Column+"\x00"+group))
			}
		}
	}
}

// writeTrainedGroups writes nothing if no training example has a group with a name.
func (s *Set) writeTrainedGroups(dir string) error {
	var trained TrainedGroups
	s.eachGroupName(Train, func(_ int, hash uint64) { trained = append(trained, hash) })
	if trained == nil {
		return nil
	}
	b, err := json.Marshal(trained.sorted())
	return cmp.Or(err, platform.WriteFile(filepath.Join(dir, trainedGroupsFile), b, 0o666))
}

func (t TrainedGroups) sorted() TrainedGroups { return slices.Compact(slices.Sorted(slices.Values(t))) }

// With returns t and the groups that WriteGroups has stored in a folder, if any.
func (t TrainedGroups) With(dir string) (TrainedGroups, error) {
	var stored TrainedGroups
	path := filepath.Join(dir, trainedGroupsFile)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return t, nil
	} else if err != nil {
		return nil, err
	}
	if json.Unmarshal(b, &stored) != nil {
		return nil, fmt.Errorf("the list of trained groups %s is damaged: restore or remove it", platform.Quote(path))
	}
	return slices.Concat(t, stored).sorted(), nil
}

// AfterGroups returns a copy of a set that comes from After, in which the new images of trained groups count
// like trained images. They can then only train.
func AfterGroups(s *Set, trained TrainedGroups) *Set {
	if len(trained) == 0 || s.roles == nil || s.rules.First() {
		return s
	}
	after, isTrained := *s, lists.Set(trained)
	after.uncorrected = s.uncorrected.then(func(_ context.Context, u *Set) (*Set, error) { return AfterGroups(u, trained), nil })
	if s.findGroups != nil {
		after.groupings, _ = s.findGroups()
	}
	after.roles = map[string][]split.Role{}
	for name, roles := range s.roles {
		after.roles[name] = slices.Clone(roles)
		after.eachGroupName(name, func(i int, hash uint64) {
			if isTrained[hash] && roles[i] == split.Unused {
				after.roles[name][i] = split.Related
			}
		})
	}
	after.groupings = s.groupings
	after.countTrained()
	return &after
}

// IsRelated reports whether AfterGroups has found a new example in a trained group.
func IsRelated(s *Set, name string, i int) bool {
	return i < len(s.roles[name]) && s.roles[name][i] == split.Related
}

package core

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"convoy/internal/data/dataset"
	"convoy/internal/data/split"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/system/bounded"
	"convoy/internal/system/platform"
)

// A later data set may have new images of a patient, and none of those that have trained a model. Only the patient's
// name shows that. So a run stores where its groups come from, and the names of the trained ones as hashes.

// TrainedGroups has the groups that have trained a network's weights. It can be stored.
type TrainedGroups []trainedGrouping

// trainedGrouping has the trained groups of one column or pattern in one data set.
type trainedGrouping struct {
	split.Grouping
	Names  []uint64 `json:"names,omitempty"` // see hashOfName; nil if the names are not known
	Images int      `json:"images"`          // that have trained
	// Counted means that the groups are numbered from 0 or 1, as those of another data set may be too.
	Counted bool `json:"counted,omitempty"`
}

// trainedGroupsFile is in the folder of WriteGroups.
const trainedGroupsFile = "trained.json"

// wholeNumber captures the digits of 7, 007 and 7.0, between which spreadsheets convert.
var wholeNumber = regexp.MustCompile(`^0*([0-9]+)(?:\.0*)?$`)

// plainName returns the same for all spellings of a group's name.
func plainName(name string) string {
	return wholeNumber.ReplaceAllString(strings.ToLower(strings.Trim(name, " _-")), "$1")
}

func hashOfName(name string) uint64 { return xxh3.HashString(plainName(name)) }

// withNames returns g with an Of that gives names which other sets may share. Of is nil for groups that have only
// numbers: those of DICOM headers, of a table's rows, and of a stored set's columns.
func (s *Set) withNames(g split.Grouping) split.Grouping {
	if g.Pattern != "" {
		g.Of, _ = reading.Pattern("", g.Pattern) // nil if a stored pattern is damaged
	} else if s.LabelsFrom == "" || g.Column == dataset.Patients || g.Column == dataset.Rows {
		g.Of = nil
	}
	return g
}

// trainedGroups returns the groups of the labelled training examples. With suspected, they include those that the
// splits do not keep together.
func (s *Set) trainedGroups(suspected bool) (trained TrainedGroups) {
	if len(s.groupings)+len(s.columns) == 0 {
		return nil
	}
	files, _ := Labelled(s).Files(Train) // they were read for the groupings
	groupings := lists.Where(s.groupings, func(g split.Grouping) bool { return (g.Given || suspected) && !g.Single() && g.Column != dataset.Rows })
	if len(groupings) == 0 && !s.ungrouped { // each patient may have one image so far
		groupings = lists.Where(split.PatientColumns(s.columns), func(g split.Grouping) bool {
			return g.Column != dataset.Patients && len(lists.Set(lists.Map(files, g.Of))) == len(files)
		})
	}
	for _, g := range groupings {
		t := trainedGrouping{Grouping: split.Grouping{Column: g.Column, Pattern: g.Pattern, Given: true, Detected: !g.Named()}, Images: len(files)}
		if g = s.withNames(g); g.Of != nil {
			for name := range lists.Set(lists.Map(files, g.Of)) {
				if name != "" {
					t.Names = append(t.Names, hashOfName(name))
					t.Counted = t.Counted || slices.Contains([]string{"0", "1", "2", "3"}, plainName(name)) // the first may be held out
				}
			}
			slices.Sort(t.Names)
		}
		trained = append(trained, t)
	}
	return trained
}

func (s *Set) writeTrainedGroups(dir string) error {
	trained := s.trainedGroups(s.rules.First())
	if len(trained)+len(s.groupings) == 0 {
		return nil
	}
	b, err := json.Marshal(trained)
	return cmp.Or(err, os.MkdirAll(dir, 0o777), platform.WriteFile(filepath.Join(dir, trainedGroupsFile), b, 0o666))
}

// ReadTrainedGroups returns the groups that WriteGroups has stored in a folder. Releases 1 to 8 have stored no names.
// A pattern then finds them in the file names of the run's set, which open returns.
func ReadTrainedGroups(dir string, open func() (*Set, error)) (stored TrainedGroups, err error) {
	path := filepath.Join(dir, trainedGroupsFile)
	b, err := bounded.ReadFile(path, bounded.Large())
	if errors.Is(err, fs.ErrNotExist) {
		set, err := open()
		if err != nil {
			return nil, nil // its images are unknown too, which has a caution
		}
		grouped := *Labelled(set)
		if err := grouped.readGroups(os.DirFS(dir), "."); err != nil {
			return nil, fmt.Errorf("%s: %w", platform.Quote(dir), err)
		}
		return grouped.trainedGroups(true), nil
	} else if err != nil {
		return nil, err
	}
	if json.Unmarshal(b, &stored) != nil {
		return nil, fmt.Errorf("the list of trained groups %s is damaged: restore or remove it", platform.Quote(path))
	}
	return stored, nil
}

// UnknownGroups stands for the groups of a job that has trained on some images, and has stored nothing about them.
func UnknownGroups(images int) TrainedGroups { return TrainedGroups{{Images: images}} }

// With returns t and later groups. It stays small while a set grows.
func (t TrainedGroups) With(later TrainedGroups) TrainedGroups {
	t = slices.Clone(t)
	for _, g := range later {
		k := slices.IndexFunc(t, func(was trainedGrouping) bool {
			return was.Column == g.Column && was.Pattern == g.Pattern && was.Detected == g.Detected && (was.Names == nil) == (g.Names == nil)
		})
		if k < 0 {
			t = append(t, g)
			continue
		}
		t[k].Names = slices.Compact(slices.Sorted(slices.Values(slices.Concat(t[k].Names, g.Names))))
		t[k].Images, t[k].Counted = max(t[k].Images, g.Images), t[k].Counted || g.Counted
	}
	return t
}

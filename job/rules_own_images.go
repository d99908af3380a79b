package job

import (
	"path/filepath"
	"reflect"
	"strings"

	"convoy/internal/jobfacts"
	"convoy/internal/zoo"
)

// This file has the rules that choose what a job starts from. On the user's own images that is the model auto, or
// the pinned weights of the job's network. The teaching sets train from random weights, as in their textbooks.
//
// Parse must already choose, because the checks of a job depend on its model and its weights. It goes by the set's
// name. A client then looks at the files, and the rules choose again if the name was misleading.

// A start is what the defaults make a job start from: jobfacts.AutoModel, the address of pinned weights, or ""
// if they leave the job as it is.
type start struct {
	from   string
	pinned string // the address that a rule has put into Weights.From, by default or for model.pretrained
	chosen bool   // the rules have chosen from
	final  bool   // the job was resolved since, which may have changed the keys that from depends on
}

// startOnOwnImages returns what the job starts from if its data is the user's own.
func (f File) startOnOwnImages() string {
	hasWeights := f.Weights.From != "" && f.Weights.From != f.origin.start.pinned || f.Weights.Loaded != Loaded{}
	switch m, _ := zoo.Find(f.Model); {
	case f.isRecord(), hasWeights, f.Schedule.Start != Start{}:
	case !f.Gives("model.name") && !f.Gives("model.layers"):
		return jobfacts.AutoModel
	case !f.Gives("model.pretrained") && m.Pretrained != zoo.Pin{}:
		return m.Pretrained.Address()
	}
	return ""
}

// defaultStart returns what the job starts from, by all that is known about its data.
func (f *draft) defaultStart() string {
	kind := f.origin.facts.with(f.facts).SetKind
	if kind == jobfacts.TeachingSet || kind == 0 && f.Data.namesTeachingSet() {
		return ""
	}
	return f.startOnOwnImages()
}

// namesTeachingSet guesses jobfacts.TeachingSet without a look at the files. A job without any data also counts,
// because it has no images of its own.
func (s Source) namesTeachingSet() bool {
	if s.Name == "" || strings.EqualFold(s.Name, BuiltinDataSet) { // a folder replaces the built-in set
		return s.Dir == ""
	}
	return filepath.Base(s.Name) == s.Name && jobfacts.IsTeachingSet(s.Name)
}

// mayChangeStart is false for a File that was not parsed, which gets no network and no weights by default.
func mayChangeStart(f *draft) bool {
	return f.origin != nil && f.origin.start.chosen && !f.origin.start.final
}

func startDependsOnData(f *draft) bool { return mayChangeStart(f) && f.startOnOwnImages() != "" }

// hasOutdatedStart is true if the set's name was misleading, or if a program has changed the job after Parse.
func hasOutdatedStart(f *draft) bool {
	return mayChangeStart(f) && f.defaultStart() != f.origin.start.from
}

// forgetDefaults returns each key that a rule has set to the value that it had when the file was read.
func (f *draft) forgetDefaults() {
	read, weights := f.origin.typed, f.Weights.From
	if !f.Gives("model.name") && !f.Gives("model.layers") {
		f.setModel(read.Model, read.Layers)
	}
	for _, k := range keys {
		if f.chosen(k.path) == "" || f.Gives(k.path) {
			continue
		}
		was := k.fields(read)
		for i, field := range k.fields(&f.File) {
			reflect.ValueOf(field).Elem().Set(reflect.ValueOf(was[i]).Elem())
		}
	}
	if weights != f.origin.start.pinned { // a program has set them
		f.Weights.From = weights
	} else if f.At("model.pretrained") == read.At("model.pretrained") {
		f.Pretrained = read.Pretrained
	}
	o := f.change()
	o.chosen, o.start, o.facts = map[string]choice{}, start{}, Facts{SetKind: f.facts.SetKind}
}

func lacksStart(f *draft) bool {
	return f.origin != nil && f.origin.typed != nil && !f.origin.start.chosen
}

func (f *draft) chooseStart() {
	from := f.defaultStart()
	f.change().start = start{from: from, chosen: true}
	switch from {
	case "":
	case jobfacts.AutoModel:
		f.claim(OriginData, "model.name")
		f.setModel(from, nil)
	default:
		f.Pretrained = true // choosePinnedWeights replaces it
	}
}

// HasDefaultWeights reports whether the job starts from its network's pinned weights without having asked for them.
func (f File) HasDefaultWeights() bool {
	return f.origin != nil && f.Weights.From != "" && f.Weights.From == f.origin.start.from
}

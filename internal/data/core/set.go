package core

import (
	"context"
	"fmt"
	"sync"

	"convoy/internal/data/check"
	"convoy/internal/data/dataset"
	"convoy/internal/data/shard"
	"convoy/internal/data/split"
	"convoy/internal/job/coding"
	"convoy/internal/job/reading"
	"convoy/internal/notice"
	"convoy/internal/text"
	"convoy/job"
)

// Split is a numbered list of labelled images. It is safe for concurrent use.
type Split interface {
	// Len is the number of examples.
	Len() int
	// Example writes example i, 0 ≤ i < Len, into pixels (channels × height ×
	// width bytes, channel by channel, row by row) and returns its label.
	Example(i int, pixels []byte) (label int)
}

// Set is a data set: its manifest and its examples.
type Set struct {
	Manifest    Manifest
	Train, Test Split
	// Val is the validation split, or nil if Manifest.Val is 0.
	Val Split
	// Place is where the set's shards lie as in a Store: a folder or s3://bucket/prefix, such as that
	// of an imported set. It is empty if they do not. It is not part of the set's digest.
	Place string
	// Notes tells the user what was decided while reading the files, such as
	// which files were left out. File names in it are quoted for a terminal.
	Notes []string
	// Warnings qualify a result on this set. Most say where the files may mean something other than what
	// was read, and which options would read that. They are not among the Notes.
	Warnings []Warning
	// LabelsFrom says where the labels came from, such as "the column dx of metadata.csv".
	// Separator is the job.Table.Separator that was given or inferred. Both are empty for built-in
	// and imported sets.
	LabelsFrom, Separator string
	// LabelTable and LabelColumn are the job.Table.Path and LabelColumn that were inferred, if Options.Recorded
	// needs them to read the same set.
	LabelTable, LabelColumn string
	// SplitSources has the TrainFrom, ValFrom and TestFrom that were inferred. Options.Recorded needs them too.
	SplitSources job.Layout
	// Outputs is Options.Outputs if that has changed the classes, else 0.
	Outputs int
	// Corrected records the corrections that have changed the set, as job.Source.Corrected does.
	Corrected string
	// Duplicates counts the validation and test examples that are duplicates of training
	// examples. It is zero for sets that are not read whole when they are opened.
	Duplicates Duplicates
	// Regrouped reports that the splits differ from those with Options.IgnoreDuplicates.
	Regrouped bool
	// Leaks counts the other ways in which validation and test examples depend on the training.
	Leaks Leaks
	// LeftOut counts the images of the set's folder that a user may miss among its examples, and the
	// examples that lack channels, pages or frames of their files.
	LeftOut []LeftOut

	provenance  provenance
	spent       Duplicates                // see SpentClasses
	coding      coding.Files              // see CodingOf
	groupings   []split.Grouping          // given or suspected
	grouped     bool                      // the options' groups are among them
	ungrouped   bool                      // as in dataset.Set
	columns     []dataset.Attribute       // of its table, in which AfterGroups looks for the groups of an earlier run
	groupDoubt  notice.Notice             // see GroupDoubts
	copies      map[string][]dataset.Copy // of each split's labelled examples; nil until the images are compared
	separated   bool                      // as in split.Divider
	untestable  error                     // likewise
	rules       job.DataRules             // that have divided it
	findGroups  groupFinder               // replaces groupings after Options.Whole; see GroupsOf
	notes       notice.List               // the records of Notes; see Tell
	roles       map[string][]split.Role   // of each split; nil except after After
	extends     bool                      // see Extended
	uncorrected uncorrectedSet            // nil unless corrections must not change how the set is divided
	amendments  *amendments               // may be nil
	testFolder  string                    // folder with the test examples, if they came from one
	names       func() (fileNames, error) // may be nil
	labels      map[string][]int32        // of each split, if they are known without reading shards
	numbers     func() ([]float64, error) // reads Manifest.Numbers from the shards, once; may be nil
	remote      bool                      // its files are in S3
	// draws is the DrawsSplit, and eachDraw has its parts, from draw 1 on. Both are nil without Manifest.Draws.
	draws    Split
	eachDraw []Split
	// fitted has each split's dataset.Examples.Fitted while the files of the original photos are open.
	fitted map[string]func(i int) ([]byte, error)
	// stored reads a shard without the splits. It may be nil.
	stored func(Shard) ([]byte, error)
	life   context.Context // of a lazy set; nil if the set is in memory
	cache  *shard.Cache    // nil unless a lazy set reads this machine's files
	close  func() error    // closes the files that are open; may be nil
}

// Warning is a caution about a set, such as an ambiguity that has not stopped the reading of its files. Its String is for people.
type Warning = reading.Warning

// Duplicates counts duplicates that leak across splits: validation and test
// examples whose stored image equals a training example's.
type Duplicates struct{ Val, Test int }

// noteDuplicates tells the set what the census has found.
func (s *Set) noteDuplicates(c *check.Census) {
	var notes notice.List
	s.Duplicates.Val, s.Duplicates.Test, notes = c.Report(s.Files)
	if s.Regrouped {
		notes.Add(notice.Notef(noteTogether, "some images are duplicates of each other, and each stays in one split with its duplicates").Advise(check.SeeCheck))
	}
	Tell(s, notes...)
}

// Split returns the split called Train, Val or Test, or nil if the set does not have it.
func (s *Set) Split(name string) Split {
	return map[string]Split{Train: s.Train, Val: s.Val, Test: s.Test, DrawsSplit: s.draws}[name]
}

// setOf returns the set whose splits read shards.
func setOf(m Manifest, stored func(split string) *shard.Split) *Set {
	decoded := func(examples *shard.Split) Split {
		if m.HasPhotos() {
			return photoSplit{examples, m.shape(), m.Fitted}
		}
		return examples
	}
	set := &Set{Manifest: m, Train: decoded(stored(Train)), Test: decoded(stored(Test))}
	set.numbers = sync.OnceValues(func() ([]float64, error) { return stored(NumbersSplit).ReadTable(m.NumberRows * m.Classes) })
	if m.Val > 0 {
		set.Val = decoded(stored(Val))
	}
	if m.Draws > 0 {
		further := stored(DrawsSplit)
		set.draws = decoded(further)
		for first := 0; first < further.Len(); first += m.Train {
			set.eachDraw = append(set.eachDraw, decoded(further.Range(first, m.Train)))
		}
	}
	return set
}

// storedOf returns nil unless a split reads shards.
func storedOf(s Split) *shard.Split {
	if photos, ok := s.(photoSplit); ok {
		return photos.stored
	}
	stored, _ := s.(*shard.Split)
	return stored
}

// Err returns why examples could not be read, or nil. It is always nil for a set
// in memory. After an error, all examples that were read are invalid.
func (s *Set) Err() error {
	if s.life == nil {
		return nil
	}
	return context.Cause(s.life)
}

// Close closes the files of a set that is not in memory. Only its description
// may be used afterwards. The garbage collector also closes them.
func (s *Set) Close() error {
	if s.close == nil {
		return nil
	}
	return s.close()
}

// Shard returns the bytes of one of the manifest's shards, in the form that a
// client sends to a cluster. The caller owns the bytes.
func (s *Set) Shard(shard Shard) ([]byte, error) {
	if s.stored != nil {
		return s.stored(shard)
	}
	if stored := storedOf(s.Split(shard.Split)); stored != nil && s.Manifest.HasPhotos() {
		return stored.Content(shard.First)
	}
	read, err := s.reader(shard.Split)
	if err != nil {
		return nil, err
	}
	made, err := s.Manifest.format().Encode(shard.entry(), nil, read)
	if err != nil {
		return nil, err
	}
	return made.Content, nil
}

func (s *Set) reader(split string) (shard.Reader, error) {
	if split != NumbersSplit {
		return readerOf(s.Split(split)), nil
	}
	table, err := TargetsOf(context.Background(), s)
	return shard.PagesOf(table.Numbers), err
}

// TestFrom describes where the test examples come from.
func (s *Set) TestFrom() string {
	switch m := s.Manifest; {
	case m.Validation == nil || m.Test == 0:
	case s.provenance.extended && s.provenance.update:
		return "set aside for an update"
	case s.provenance.extended:
		return "set aside from untrained images"
	case s.separated && len(s.groupings) > 0 && m.Test*ValidationUnit >= 2*m.Validation.Of10000*(m.Labelled()+m.Val+m.Test):
		return fmt.Sprintf("set aside: whole groups, seed %d", m.Validation.Seed) // they far exceed the share
	}
	return testFrom(s.Manifest, s.testFolder)
}

// Builtin reports whether the set called name needs no files.
func Builtin(name string) bool { return name == job.BuiltinDataSet }

// PanicOnTrouble makes a set that reads this machine's files panic if they are damaged, for callers
// that do not check Err.
func PanicOnTrouble(s *Set) {
	if s.cache != nil {
		s.cache.Trouble = func(err error) { panic("data: " + err.Error()) }
	}
}

// NeedsFolder returns the error for a data set that is not built in and has no
// folder.
func NeedsFolder(name string) error {
	hint := ""
	if near := text.ClosestWord(name, []string{job.BuiltinDataSet}); near != "" {
		hint = fmt.Sprintf(" (did you mean %q, which is built in?)", near)
	}
	return fmt.Errorf("data set %q needs the folder of its files%s: name it with --data-dir, or with dir in the job file", name, hint)
}

package prepare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/data/decode"
	"convoy/internal/data/fetch"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/preprocess"
	"convoy/internal/job/reading"
	"convoy/internal/notice"
	"convoy/internal/prepare/resolve"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/objects"
	"convoy/internal/system/platform"
	"convoy/internal/target"
	"convoy/internal/zoo"
	"convoy/job"
)

// divided gives a set the validation split that f asks for, and stores in f how to get the same splits
// again. read has the options with which it was opened. The result replaces found.
func (o Opener) divided(ctx context.Context, f *job.File, found *data.Set, read data.Options) (*data.Set, error) {
	options := data.Options{Val: f.Data.Validation, IgnoreDuplicates: read.IgnoreDuplicates, Whole: read.Whole, Rules: f.DataRules(), Table: f.Data.Table, Layout: f.Data.Layout, Progress: o.progress()}
	defer o.endProgress()
	set, err := found.Divided(ctx, options)
	if err != nil {
		return nil, cmp.Or(ctx.Err(), failure.Usage(errors.Join(f.Errorf("data.validation", "%w", err), found.Close())))
	}
	m := set.Manifest
	if set.Place == "" && o.readsInPlace(found) {
		core.Tell(set, notice.Notef("copied_set", "this job's splits differ from those of the import, so %s is copied and cannot be read in place", m.Name).
			Advise("import it with the job's splits, as with --validation, to avoid that"))
	}
	f.Data.Name = m.Name
	if m.Val > 0 {
		f.Data.Validation = cmp.Or(m.ForRecipe().ValShare, job.ValidationAuto)
	}
	recordRules(f)
	if set.Regrouped {
		f.Data.Copies = cmp.Or(f.Data.Copies, job.CopiesTogether)
	}
	return set, nil
}

// recordRules stores the version of the rules in a job whose examples depend on it. A record without the key has
// the first version, and the built-in set is the same under all, so clusters of release 8 can run those jobs.
func recordRules(f *job.File) {
	if rules := f.DataRules(); !rules.First() && !core.Builtin(f.Data.Name) {
		f.Data.Rules = rules
	}
}

func (o Opener) dataWith(ctx context.Context, f *job.File, options data.Options) (*data.Set, error) {
	options.Scratch, options.PhotoCache, options.Progress, options.Values = o.scratch(), o.PhotoCache, o.progress(), o.values
	defer o.endProgress()
	f.Data.Name = builtinName(f.Data)
	if options.Corrected == "" { // they may be those of another set
		f.Data.Corrected = ""
	}
	f.Data.SkipBroken = f.Data.SkipBroken || o.earlierSkipped(*f)
	options.SkipDamaged = f.Data.SkipBroken
	found := o.held
	if found == nil {
		var err error
		if found, err = o.findLikeEarlier(ctx, f, options); err != nil {
			return nil, err
		}
	}
	if found.LabelsFrom == "" {
		if f.Data.Table.TargetColumn != "" && found.Manifest.Kind().Has(target.Classes) {
			return nil, failure.Usage(errors.Join(fmt.Errorf("--target-column needs a table, but %s is built in or was imported with classes: name the original files", found.Manifest.Title()), found.Close()))
		}
		o.tell(reading.Of(f.Data).Unused()...)
	}
	if f.Gives("data.outputs") && f.Data.Outputs != 0 && f.Data.Outputs != found.Manifest.Classes {
		err := f.Errorf("data.outputs", "the labels of %s cannot be read for %d outputs: leave out data.outputs", found.Manifest.Title(), f.Data.Outputs)
		return nil, failure.Usage(errors.Join(err, found.Close()))
	}
	f.Data.Outputs = found.Outputs
	o.recordValues(f, found.Manifest)
	set, err := o.readyForValidation(ctx, *f, found)
	if err == nil {
		set, err = o.divided(ctx, f, set, options)
	}
	if err != nil {
		return nil, err
	}
	sizeIsFinal := f.Origin("input.resize") != job.OriginEffort // an effort adapts it to the set
	if note := sizeNote(f.Input, set.Manifest); note.Text != "" && sizeIsFinal {
		noted := *set // the built-in set is shared
		core.Tell(&noted, note)
		set = &noted
	}
	return set, nil
}

// hugeBytes is the size from which large images of one size are reduced without input.fit.
const hugeBytes = 256 << 20

// optionsOf says how a job reads a set's own files.
func optionsOf(f job.File) data.Options {
	o := data.Options{
		TestSplit: f.Data.TestSplit, Val: f.Data.Validation, Background: imagefile.Background(f.Data.Background), Transparent: true,
		FitHeight: f.Input.Height, FitWidth: f.Input.Width, KeepAspect: f.Input.Fit != "", CropPct: f.Input.CropPct, HugeBytes: hugeBytes,
		Table: f.Data.Table, Layout: f.Data.Layout, Recorded: f.Recorded(), Rules: f.DataRules(), Side: f.Data.Side, Outputs: f.Data.Outputs, Folds: f.Data.Folds, Corrected: recordedCorrections(f),
		SkipDamaged: f.Data.SkipBroken, InOrder: f.Sampling == job.SamplingSequential,
		IgnoreDuplicates: f.Data.Copies == job.CopiesIgnore || f.Data.Copies == "" && f.Recorded() && f.DataRules().First(),
	}
	if f.ReadsOriginals() {
		o.FitFor = preprocess.FitOf(f.Input)
		o.FitFor.Fit = cmp.Or(o.FitFor.Fit, job.FitSquash) // as the resolver chooses it for huge images
	}
	m, _ := zoo.Find(f.Model)
	o.SmallPhotos = m.Probe // the other models have released digests
	if f.Recorded() {       // its job must get the same examples again; none has run on more bytes
		o.Val, o.HugeBytes = cmp.Or(o.Val, job.ValidationNone), core.MaxResidentBytes
	}
	return o
}

// ForImport returns the options of an import that stores photos as a job stores those of a folder. It
// replaces the settings for their size in given.
func (o Opener) ForImport(ctx context.Context, f job.File, given data.Options) (data.Options, error) {
	f, err := o.Configure(ctx, f)
	if err != nil {
		return given, err
	}
	if f.Input.Fit == "" {
		return given, failure.Usage(f.Errorf("input.fit", "the job does not fit photos to its input: give it pretrained weights, or input.resize and input.fit"))
	}
	f.Data.Table.TargetColumn = cmp.Or(given.Table.TargetColumn, f.Data.Table.TargetColumn)
	own := optionsOf(resolve.FillDefaultsBeforeReadingImages(f))
	given.Height, given.Width, given.KeepAspect, given.CropPct = own.FitHeight, own.FitWidth, true, own.CropPct
	given.FitFor, given.SmallPhotos = own.FitFor, own.SmallPhotos
	return given, nil
}

// sizeNote says what a set's images lose on their way to the input, if anything.
func sizeNote(in job.Input, m data.Manifest) notice.Notice {
	height, width := in.Resized(m.ForRecipe())
	switch {
	case m.Exact: // the script has chosen the sizes
	case m.HasPhotos() && 4*max(height, width) > 5*max(m.Photos.Side, m.Height, m.Width):
		return notice.Notef("enlarged_photos", "the photos of %s were reduced for %d×%d and are enlarged to %d×%d", m.Name, m.Height, m.Width, height, width).
			Advise("import them again with a larger --resize")
	case !m.HasPhotos() && in.Fit == "" && decode.Distorts(m.Height, m.Width, height, width):
		return notice.Notef("squashed", "images of %d×%d are squashed to %d×%d", m.Height, m.Width, height, width).Advise("%s", decode.KeepShape)
	}
	return notice.Notice{}
}

// DataKey is equal for job files that open the same data set.
type DataKey struct {
	name, dir, unlabelled, teacher  string
	skipped, heldOut                string
	options                         data.Options
	keepsGroupsOut, needsValidation bool
}

// DataKeyOf returns the settings on which Opener.Data depends.
func DataKeyOf(f job.File) DataKey {
	return DataKey{f.Data.Name, f.Data.Dir, f.Data.UnlabelledDir, f.Teacher.Loaded.Manifest, recordedSkipped(f), f.Data.HeldOut, optionsOf(f), keepsGroupsOut(f), f.NeedsValidation()}
}

// find opens the set that f names, and stores its name and folder in f.
func (o Opener) find(ctx context.Context, f *job.File, options data.Options) (*data.Set, error) {
	if err := chooseData(f); err != nil {
		return nil, err
	}
	settled := failure.Usage(f.Errorf("data.test_split", "this data set has its own test examples: leave out the test split"))
	if f.Data.Dir == "" {
		switch set, err := o.withoutFolder(ctx, f); {
		case err != nil:
			return nil, err
		case set != nil && f.Data.TestSplit != "":
			return nil, settled
		case set != nil:
			return set, nil
		}
	}
	dir, err := locate(f)
	if err != nil {
		return nil, failure.Usage(f.Errorf("data.dir", "%w%s", err, pathHint(f.Data.Dir)))
	}
	f.Data.Dir = dir
	if f.Data.TestSplit != "" && data.IsImported(dir) {
		return nil, settled
	}
	if f.Data.Name = normalName(f.Data.Name); f.Data.Name == "" {
		found, err := data.Identify(ctx, dir, data.FormatAuto)
		if err != nil {
			return nil, cmp.Or(ctx.Err(), failure.Usage(f.Errorf("data.dir", "%w", err)))
		}
		f.Data.Name = found.Name
	}
	f.Data.Table.Path, f.Data.Layout.Corrections = locateTable(f), o.locateCorrections(f)
	options.Table, options.Layout = f.Data.Table, f.Data.Layout
	set, err := data.Stream(ctx, f.Data.Name, dir, options)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil {
		return nil, failure.Usage(f.Errorf("data.dir", "%w", err))
	}
	recordSeparator(f, set)
	noteSkipped(*f, set)
	f.Data.Table.Path, f.Data.Corrected = cmp.Or(f.Data.Table.Path, set.LabelTable), set.Corrected
	f.Data.Table.LabelColumn = cmp.Or(f.Data.Table.LabelColumn, set.LabelColumn)
	f.Data = reading.Of(f.Data).With(reading.Reading{Layout: set.SplitSources}).Source(f.Data)
	if m := set.Manifest; m.HasPhotos() && !m.Exact && f.Input.Fit == "" && !data.IsImported(dir) {
		note := notice.Notef("squashed", "the images are far larger than %d×%d, so they are stored reduced, and then squashed", m.Height, m.Width)
		if f.Data.Side > 0 {
			note.Text = fmt.Sprintf("the images are stored as photos for the teacher, and squashed to %d×%d for the student", m.Height, m.Width)
		}
		core.Tell(set, note.Advise(decode.KeepShape))
	}
	return set, nil
}

// normalName lets users write a set's name as in --data Fashion_MNIST.
func normalName(name string) string {
	return strings.NewReplacer(" ", "-", "_", "-").Replace(strings.ToLower(name))
}

// withoutFolder opens a set that has no folder on this machine: the built-in one, or the
// cluster's. If it fetches a published set instead, it stores its folder in f and returns nil.
func (o Opener) withoutFolder(ctx context.Context, f *job.File) (*data.Set, error) {
	name, cluster := f.Data.Name, ""
	if core.Builtin(name) {
		if runs.IsFolder(name) {
			o.tell(notice.Notef("built_in_set", "%s is the built-in data set; the folder of that name here is ./%[1]s", name))
		}
		return data.Digits(), nil
	}
	if o.ClusterData {
		held, err := o.heldSets(ctx, f.Data)
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case err != nil:
			cluster = fmt.Sprintf("; the cluster's data sets are unknown: %v", err)
		case len(held) == 0:
			cluster = ", and those that `coordinator data list` shows"
		default:
			return o.openHeld(ctx, f, held)
		}
	}
	if set, published := fetch.Find(Fetchable(), name); published {
		return nil, o.fetch(ctx, set, &f.Data)
	}
	return nil, failure.Usage(f.Errorf("data.name", "%w", o.unknownData(name, cluster)))
}

// scratch returns the nearest folder around o.Scratch that exists.
func (o Opener) scratch() string {
	if o.Scratch == "" {
		return ""
	}
	dir := filepath.Clean(o.Scratch)
	for dir != filepath.Dir(dir) && !runs.IsFolder(dir) {
		dir = filepath.Dir(dir)
	}
	return dir
}

// chooseData decides whether f names a built-in set, a fetched set or a folder.
func chooseData(f *job.File) error {
	d := &f.Data
	for _, given := range []string{d.Name, d.Dir, d.Table.Path, d.Layout.TrainFrom, d.Layout.ValFrom, d.Layout.TestFrom} {
		if _, err := objects.Parse(Expanded(given)); err != nil && objects.IsAddress(given) {
			return err // f.Errorf would quote a password
		}
	}
	if name := strings.ToLower(d.Name); core.Builtin(name) {
		d.Name = name
	}
	switch {
	case d.Dir == "" && !core.Builtin(d.Name):
		named := *f
		named.Data.Dir = d.Name
		dir, err := locate(&named)
		fetchedTo, found := Fetched(d.Name)
		switch {
		case err == nil:
			d.Name, d.Dir = "", dir
		case found:
			d.Name, d.Dir = filepath.Base(fetchedTo), fetchedTo
		case strings.ContainsFunc(d.Name, func(r rune) bool { return r < 0x80 && os.IsPathSeparator(uint8(r)) }):
			return failure.Usage(f.Errorf("data.name", "%w%s", err, pathHint(d.Name)))
		}
	case d.Dir != "" && core.Builtin(d.Name):
		if !f.Overridden("data.dir") || f.Overridden("data.name") {
			return failure.Usage(f.Errorf("data.dir", "data set %q is built in and has no folder: leave out its name to read %s, or leave out the folder", d.Name, platform.Quote(d.Dir)))
		}
		d.Name = "" // the folder on the command line replaces the job file's set
	}
	return nil
}

// locate finds the folder data.dir. It does not look whether an address exists.
func locate(f *job.File) (string, error) {
	if address := Expanded(f.Data.Dir); objects.IsAddress(address) {
		at, err := objects.Parse(address)
		return at.String(), err
	}
	dir, err := findPath(f, f.Data.Dir, "data.dir", "data.name")
	if err != nil {
		return "", fmt.Errorf("%w: name the folder that holds the data set's files", err)
	}
	return dir, nil
}

// locateTable returns a path for data.labels that does not depend on the working directory. A table
// in the set's folder keeps its relative path, so that the folder can move. So does a table that is
// not on disk: it may be in an archive.
func locateTable(f *job.File) string {
	path := f.Data.Table.Path
	if path == "" || path == job.TableNone || objects.IsAddress(path) {
		return path
	}
	if _, err := os.Stat(filepath.Join(f.Data.Dir, path)); err == nil && filepath.IsLocal(path) {
		return path
	}
	if full, err := findPath(f, path, "data.labels"); err == nil {
		return full
	}
	return path
}

// findPath finds the path that one of keys gives: relative to the working directory or, if a
// job file names it, to that file. It expands ~ and variables such as $HOME only if nothing
// has that literal name.
func findPath(f *job.File, path string, keys ...string) (string, error) {
	places := []string{path}
	if !slices.ContainsFunc(keys, f.Overridden) && !filepath.IsAbs(path) {
		places = append(places, filepath.Join(filepath.Dir(f.At("")), path))
	}
	if dir := Expanded(path); dir != path {
		places = append(places, dir)
	}
	var tried []string
	for _, p := range places {
		full, err := filepath.Abs(p)
		if err != nil {
			return "", err
		}
		if _, err := os.Stat(full); err == nil {
			return full, nil
		}
		if len(tried) == 0 || tried[len(tried)-1] != platform.Quote(full) {
			tried = append(tried, platform.Quote(full))
		}
	}
	return "", fmt.Errorf("there is no %s", strings.Join(tried, " and no "))
}

// Expanded expands a path as a shell does.
func Expanded(path string) string {
	if rest, ok := strings.CutPrefix(path, "~"); ok && (rest == "" || os.IsPathSeparator(rest[0])) {
		if home, err := os.UserHomeDir(); err == nil {
			path = home + rest
		}
	}
	return os.Expand(path, func(name string) string {
		if value, found := os.LookupEnv(name); found {
			return value
		}
		return "$" + name
	})
}

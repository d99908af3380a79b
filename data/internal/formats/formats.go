// Package formats reads data sets in their common file formats. It finds the
// format, checks the files and returns labelled images. It knows nothing of
// shards or manifests.
//
// To add a format, write a file with a format value, and list that in formats.
package formats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"convoy/data/imagefile"
	"convoy/data/internal/bucket"
	"convoy/data/internal/resize"
	"convoy/internal/jobs/reading"
	"convoy/internal/text/printable"
	"convoy/job"
)

// A format is one of the forms in which a set's files are distributed.
type format struct {
	name   string
	files  string // describes its files, for the error if no format matches
	labels string // says where its labels are, unless it has image files
	// detect reports whether the files at a place have this format.
	detect func(at place) bool
	read   func(ctx context.Context, at place, o request) (Set, error)
	// loose means that folders of images may also contain such files, with
	// features or measurements of the images.
	loose bool
	// images means that its examples are image files, which can be converted or left out.
	images bool
}

// formats lists the formats in the order in which they are tried. A folder of
// images can hold any file, so it comes last.
var formats = []format{idxFormat, cifar10Format, cifar100Format, numpyFormat, csvFormat, parquetFormat, tableFormat, folderFormat}

// Auto detects the format.
const Auto = "auto"

// Names lists the valid values of Options.Format.
func Names() []string {
	names := []string{Auto}
	for _, f := range formats {
		names = append(names, f.name)
	}
	return names
}

// These are the limits of a set.
const (
	MaxExamples   = 1 << 28
	MaxClasses    = 1<<16 - 1  // a label has two bytes; the last value is not a label
	MaxClassName  = 256        // bytes
	MaxImageBytes = 16<<20 - 1 // of one example
)

// These are the stages that readers report to Options.Begin.
const (
	StageList   = "listing files"
	StageUnpack = "unpacking"
	StageSizes  = "reading image sizes"
	StageDecode = "decoding images"
)

// Options say how to read a set. data.Options describes the fields of the same
// names.
type Options struct {
	Form
	Format, TestSplit, Scratch string
	PhotoCache                 string
	Coarse, SkipBroken, Nested bool
	FitHeight, FitWidth        int
	NoVal, Whole               bool
	Table                      job.Table
	Layout                     job.Layout
	Recorded                   bool
	// A folder's images become photos whose shorter side has at most Side pixels: images of
	// different sizes with KeepAspect, and n images of one shape if Reduces says so.
	Side       int
	KeepAspect bool
	Reduces    func(s Shape, n int) bool
	// Summary, if not nil, replaces the pixels of each image file by bytes of one length. Files
	// may then have any size, and those that cannot be read are skipped.
	Summary func(m resize.Planes) []byte
	// Filled means that Background is a default, not the user's choice.
	Filled bool
	// Begin reports the start of a stage with total units, or 0 if that is
	// unknown. Several goroutines may call advance.
	Begin func(stage string, total int) (advance func(n int))
	// Fits returns an error if the caller cannot store n examples like those of s.
	// Slow readers call it before they decode anything.
	Fits func(s Set, n int) error
}

// Form says how to convert an image. It is data.ImageForm.
type Form struct {
	Background    imagefile.Background
	RGB           bool
	Height, Width int
}

// request is what a format's reader gets.
type request struct {
	Options
	name string // the user's name for the set
	bulk *bulk
}

// Read reads the set called name from dir, which may also be an archive, one of its files, or an s3://
// address. The notes and errors are safe for a terminal. Close the set after use.
func Read(ctx context.Context, name, dir string, o Options) (s Set, err error) {
	for _, path := range []*string{&dir, &o.Table.Path, &o.Layout.TrainFrom, &o.Layout.ValFrom, &o.Layout.TestFrom} {
		if *path, err = bucket.Path(*path); err != nil {
			return Set{}, escaped{err}
		}
	}
	s, err = readAssuming(ctx, name, dir, o)
	s.showAddresses()
	return s, bucket.ShownError(err)
}

// readAssuming answers the doubts about a recorded set as its run did.
func readAssuming(ctx context.Context, name, dir string, o Options) (Set, error) {
	s, err := readDecoded(ctx, name, dir, o)
	doubt, ok := errors.AsType[*reading.Doubt](err)
	if !ok || !o.Recorded {
		return s, err
	}
	given := o.given()
	for _, c := range doubt.Choices {
		if next := given.With(c.Add); c.Assumed && next != given {
			o.Table, o.Layout = next.Table, next.Layout
			s, err = readAssuming(ctx, name, dir, o)
			s.Notes = append(s.Notes, printable.Text(fmt.Sprintf("%s: the run's job file is read as with %s", doubt.Question, c.Add)))
			break
		}
	}
	return s, err
}

func readAsGiven(ctx context.Context, files *tree, name, dir string, o Options) (Set, error) {
	o.Begin(StageList, 0)
	if err := files.exclude(dir, o.Layout.Exclude); err != nil {
		return Set{}, errors.Join(escaped{err}, files.close())
	}
	at, f, err := detect(ctx, files, dir, o.Format)
	if err == nil {
		err = o.suit(f, at, dir)
	}
	if err = cmp.Or(files.system.Err(), err); err != nil {
		return Set{}, errors.Join(escaped{files.explain(err)}, files.close())
	}
	b := newBulk(ctx, o)
	closeAll := func() error { return errors.Join(b.Close(), files.close()) }
	s, err := f.read(ctx, at, request{o, name, b})
	if err = cmp.Or(files.system.Err(), b.failed, err); err != nil {
		return Set{}, errors.Join(escaped{files.explain(err)}, closeAll())
	}
	s.Notes = slices.Concat(files.system.Notes(), files.notes, s.Notes, files.excluded.notes())
	if f.images {
		s.Notes = append(s.Notes, unopened(at)...)
	} else {
		s.LabelsFrom, s.Reading = f.labels, o.given()
	}
	for _, texts := range [][]string{s.Notes, s.Skipped} {
		for i := range texts {
			texts[i] = printable.Text(texts[i])
		}
	}
	s.Close = closeAll
	return s, nil
}

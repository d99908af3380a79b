package core

import (
	"cmp"
	"fmt"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/data/imagefile"
	"convoy/internal/job/card"
	"convoy/internal/job/reading"
	"convoy/job"
)

// Options say how to read a set from files. The zero value is the default for
// data.dir in a job file.
type Options struct {
	Format     string // one of formats.Names; "" is data.FormatAuto
	Coarse     bool   // CIFAR-100's 20 superclasses instead of its 100 classes
	RGB        bool   // convert a folder's grey images to RGB, with three equal channels
	SkipBroken bool   // leave out files of a folder that cannot be read
	// SkipDamaged is a job's data.skip_broken. Unlike SkipBroken, it leaves out no file that lacks only a
	// converter, a permission or an intensity window, and the set has the digest that it would have without
	// the files. It has no effect on other formats than image files and Parquet.
	SkipDamaged bool
	// Background is the colour behind transparent pixels of a folder's images.
	// If it is "", transparent pixels are an error, except with KeepAspect or
	// Transparent: then they become white, with a note.
	Background  imagefile.Background
	Transparent bool
	// TestSplit chooses the test examples if a folder has several candidates:
	// Test, Val or a folder's own name. "" prefers Test to Val.
	TestSplit string
	// Nested reads folders inside a class's folder as parts of that class, even
	// if several classes contain folders with the same names.
	Nested bool
	// A folder's images are resized to Height × Width, as Resizer does it. 0
	// keeps their size.
	Height, Width int
	// FitHeight and FitWidth are a job's input.resize. A folder's images are
	// resized to this size only if their sizes differ or are too large for an
	// example. Images that share one size are stored unchanged. If both are 0,
	// differing sizes are an error.
	FitHeight, FitWidth int
	// KeepAspect stores a folder's images as Photos, reduced for an input of either
	// size above and of CropPct, as in job.Input. Small images of one size that need
	// no reduction are stored unchanged.
	KeepAspect bool
	CropPct    float32
	// SmallPhotos makes KeepAspect store these small images as Photos too. Their JPEG files then get
	// the pixels that Pillow decodes. Otherwise each stored colour fills its whole block of pixels,
	// which shows once the image is enlarged.
	SmallPhotos bool
	// Side, unless it is 0, stores images for a second network too, such as a teacher. Photos keep a
	// shorter side of up to this many pixels. Images of different sizes and large ones become
	// Photos even without KeepAspect.
	Side int
	// Outputs is job.Source.Outputs. It has no effect on built-in and imported sets.
	Outputs int
	// FitFor is the input of a job with job.PhotosOriginal. If it has a Fit, validation and test Photos
	// are also stored as it fits their original pixels, and Manifest.Fitted says so. Only its settings
	// for fitting count, without the size. With KeepAspect, it implies SmallPhotos for JPEG files.
	FitFor job.Input
	// Without KeepAspect, images of one size also become Photos if they are larger than
	// FitHeight × FitWidth needs, and have more than HugeBytes in all. 0 means never.
	HugeBytes int64
	// Validation is the number of examples out of 10,000 that are set aside for
	// testing if a set has no test examples; 0 then means 1,000. If it has some,
	// they are set aside as with Val. Seed determines which.
	Validation int
	// Val chooses the validation split, as data.validation does in a job file.
	Val     job.Validation
	Shuffle bool // shuffle the training examples, by Seed, before dividing them into shards
	Seed    uint64
	// InOrder keeps image files in the order of their list. By default each split is sorted by label.
	InOrder bool
	// IgnoreDuplicates sets examples aside without keeping duplicates in one split.
	IgnoreDuplicates bool
	// Folds above 0 sets no test examples aside, for a job that cross-validates with that many folds.
	Folds int
	// Whole reads a set only to evaluate a network. If it has no test examples, all its
	// examples become test examples. One class is then enough. No intensity window is chosen,
	// because that must be the network's.
	Whole bool
	// Table says how to read labels from a table or from Parquet files.
	Table job.Table
	// Layout says what the files mean, where that is not evident.
	Layout job.Layout
	// Values are those of a network that the set is read for. Layout's take precedence.
	Values job.Values
	// Model, if not nil, is the preprocessing of a model that will score the set. Image files then get what a
	// prediction gives them: digits are redrawn, and a file that the intensity window makes blank cannot be read.
	Model *card.Input
	// Recorded reads the set of a run again. Files with several plausible meanings are otherwise an
	// error. With Recorded they get the meaning that a run without these options has given them.
	Recorded bool
	// Rules is the version of the rules that read the files and draw the splits. 0 is the current one.
	Rules job.DataRules
	// Corrected, unless it is "", has the corrections of a run, as job.Source.Corrected or job.TableNone.
	// They take the place of the set's table of corrections.
	Corrected string

	// Scratch is the folder for a temporary file, if a large set's pixels must be
	// unpacked, parsed or decoded. "" is the system's.
	Scratch string
	// PhotoCache is a folder in which prepared photos are kept, up to 16 GiB, so that later calls
	// prepare only new and changed files. Processes may share it. It changes no result, and
	// causes no error. "" keeps none.
	PhotoCache string
	// Progress receives the progress of reading the files. It may be nil.
	Progress Progress
}

// ValidationUnit is the total that Options.Validation refers to.
const ValidationUnit = job.ValidationUnit

// defaultValidation sets a tenth of the examples aside.
const defaultValidation = ValidationUnit / 10

func (o Options) check() error {
	switch {
	case !slices.Contains([]imagefile.Background{imagefile.None, imagefile.White, imagefile.Black}, o.Background):
		return fmt.Errorf("background %q: choose %s or %s", o.Background, imagefile.White, imagefile.Black)
	case o.Validation < 0 || o.Validation >= ValidationUnit:
		return fmt.Errorf("a validation part of %d in %d: want less than all", o.Validation, ValidationUnit)
	case o.Val >= ValidationUnit:
		return fmt.Errorf("a validation split of %v: want less than all", o.Val)
	case o.Side < 0 || o.Side > maxSide:
		return fmt.Errorf("photos with a side of %d pixels: want at most %d", o.Side, maxSide)
	case o.CropPct != 0 && !(o.CropPct >= 0.25 && o.CropPct <= 1):
		return fmt.Errorf("crop_pct %v: want 0.25 to 1", o.CropPct)
	}
	return cmp.Or(checkFit(o.FitFor), checkResize(o.Height, o.Width), checkResize(o.FitHeight, o.FitWidth), o.reading().Check(), o.Values.Check())
}

func (o Options) reading() reading.Reading { return reading.Reading{Table: o.Table, Layout: o.Layout} }

func checkResize(height, width int) error {
	if (height == 0) != (width == 0) || min(height, width) < 0 || max(height, width) > maxSide {
		return fmt.Errorf("resize to %d×%d: want sides of 1 to %d pixels", height, width, maxSide)
	}
	return nil
}

// background returns the colour behind transparent pixels, "" if they are an error.
func (o Options) background() imagefile.Background {
	if o.KeepAspect || o.Transparent {
		return cmp.Or(o.Background, imagefile.White)
	}
	return o.Background
}

// side returns the shorter side that photos are reduced to, 0 if no size is given.
func (o Options) side() int {
	return SideFor(job.Input{Height: cmp.Or(o.Height, o.FitHeight), Width: cmp.Or(o.Width, o.FitWidth), CropPct: o.CropPct})
}

const (
	// smallImage is the size of the largest image that is not worth compressing: 128 × 128 in RGB.
	smallImage = 48 << 10
	// largeImage is the size from which an image counts as a photograph.
	largeImage = 256 << 10
)

// reduces reports whether n images of one shape become photos.
func (o Options) reduces(s dataset.Shape, n int) bool {
	side, shorter, all := o.side(), min(s.Height, s.Width), int64(n)*int64(s.Bytes())
	larger := side > 0 && shorter > side
	if o.KeepAspect {
		return larger || s.Bytes() > smallImage || o.SmallPhotos
	}
	wasteful := s.Bytes() > largeImage && shorter >= 2*side
	huge := larger && o.HugeBytes > 0 && all > o.HugeBytes && (wasteful || all > MaxResidentBytes)
	return huge || o.Side > 0 && s.Bytes() > smallImage
}

func (o Options) forReader() dataset.Options {
	values, _ := o.Layout.Values() // check has read them
	return dataset.Options{
		Outputs: o.Outputs, Model: o.Model,
		Form:   dataset.Form{Background: o.background(), Values: values.Or(o.Values), RGB: o.RGB, Height: o.Height, Width: o.Width},
		Format: o.Format, TestSplit: o.TestSplit, Scratch: o.Scratch, PhotoCache: o.PhotoCache,
		Coarse: o.Coarse, SkipBroken: o.SkipBroken || o.SkipDamaged, OnlyDamaged: o.SkipDamaged && !o.SkipBroken, Nested: o.Nested, FitHeight: o.FitHeight, FitWidth: o.FitWidth,
		Whole: o.Whole, InOrder: o.InOrder, Table: o.Table, Layout: o.Layout, Recorded: o.Recorded, Rules: o.Rules, Corrected: o.Corrected,
		NoVal: o.Val == job.ValidationNone, Side: max(o.side(), o.Side), KeepAspect: o.KeepAspect || o.Side > 0, Reduces: o.reduces, Filled: o.Background == "", FitFor: o.FitFor,
		Begin: func(stage string, total int) func(int) { return begin(o.Progress, Stage(stage), total) },
		Fits: func(s dataset.Set, n int) error {
			m := describe(s)
			m.Train = n
			return m.divide(0, s)
		},
	}
}

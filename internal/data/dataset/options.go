package dataset

import (
	"convoy/internal/data/imagefile"
	"convoy/internal/data/resize"
	"convoy/internal/job/card"
	"convoy/job"
)

// A folder of images is ROOT/SPLIT/CLASS/FILE with train, val and test, or
// ROOT/CLASS/FILE. People name and wrap these folders in many ways, which
// package rules handles. Classes are in bytewise order of their names, and examples
// in bytewise order of class and file. So the digest depends on the content,
// not on the file system's order.

// Folder is the format of folders of images.
const Folder = "folder"

// These are the stages that readers report to Options.Begin.
const (
	StageList    = "listing files"
	StageUnpack  = "unpacking"
	StageHeaders = "reading DICOM headers"
	StageSizes   = "reading image sizes"
	StageDecode  = "decoding images"
	StageValues  = "reading image values"

	StageUnlabelled = "decoding unlabelled images"
)

// Options say how to read a set. data.Options describes the fields of the same
// names.
type Options struct {
	Form
	Format, TestSplit, Scratch string
	PhotoCache                 string
	Coarse, SkipBroken, Nested bool
	OnlyDamaged                bool // narrows SkipBroken to data.Options.SkipDamaged
	FitHeight, FitWidth        int
	Outputs                    int
	NoVal, Whole, InOrder      bool
	Table                      job.Table
	Layout                     job.Layout
	Recorded                   bool
	Rules                      job.DataRules
	Corrected                  string
	Subjects                   bool // read whom unlabelled DICOM files are about
	// A folder's images become photos whose shorter side has at most Side pixels: images of
	// different sizes with KeepAspect, and n images of one shape if Reduces says so.
	Side       int
	KeepAspect bool
	Reduces    func(s Shape, n int) bool
	// FitFor is the input for which photos get Examples.Fitted, unless it has no Fit.
	FitFor job.Input
	// Summary, if not nil, replaces the pixels of each image file by bytes of one length. Files
	// may then have any size, and those that cannot be read are skipped.
	Summary func(m resize.Planes) []byte
	// Model is as in core.Options.
	Model *card.Input
	// Filled means that Background is a default, not the user's choice.
	Filled bool
	// Begin reports the start of a stage with total units, or 0 if that is
	// unknown. Several goroutines may call advance.
	Begin func(stage string, total int) (advance func(n int))
	// Fits returns an error if the caller cannot store n examples like those of s.
	// Slow readers call it before they decode anything.
	Fits func(s Set, n int) error
}

// Form says how to convert an image's pixels. The zero value keeps them as
// they are and rejects transparent pixels.
type Form struct {
	Background    imagefile.Background // colour behind transparent pixels
	RGB           bool                 // convert a grey image to RGB, with three equal channels
	Height, Width int                  // resize to this size; 0 keeps the size
	Values        job.Values           // the bands to read, and the window for more than 8 bits a channel
}

// Decoding returns the part of f that imagefile applies.
func (f Form) Decoding() imagefile.Options {
	return imagefile.Options{Background: f.Background, Values: f.Values}
}

// A table of labels has a row for each image, with its file and its labels. Kaggle, Hugging Face and
// Roboflow put such tables beside the images. A Parquet file is a table that may also hold the images.

// These are the formats of images whose labels are in tables.
const (
	Table   = "table"
	Parquet = "parquet"
)

// SkipsIntact reports whether a file is also left out if another machine, or another option, could read it.
func (o Options) SkipsIntact() bool { return o.SkipBroken && !o.OnlyDamaged }

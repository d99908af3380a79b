package outfile

import (
	"bytes"
	"compress/gzip"
	"image"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/internal/cluster/backup"
	"convoy/internal/data/core"
	"convoy/internal/formats/csvout"
	"convoy/internal/formats/picture"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
)

// A Kind of output says which files it may replace without --overwrite.
type Kind struct {
	name    string // completes "FILE is not …"
	where   string // completes "name another file", if the command line has none
	private bool   // only the owner may read it
	durable bool   // survives a power cut once the command has ended
	table   bool   // users edit such files, so only one with its recorded checksum is replaced
	export  bool   // it gets a checksum too, but is also recognised without one
	// holds recognises an earlier output by its content, before the work.
	holds func(path string) bool
	// loses compares such an output with the complete new file. It completes "FILE …" with what the
	// replacement would lose, or returns "". It may be nil.
	loses func(old, next string) string
}

// The kinds of output. models.go has those of models.
var (
	Picture = Kind{name: "a picture that Convoy drew", holds: reading(picture.Drew)}
	Report  = Kind{name: "a report of Convoy", holds: reading(isReport)}
	Profile = Kind{name: "a CPU profile", holds: reading(isProfile)}
	Backup  = Kind{name: "a backup of a cluster", private: true, durable: true, holds: reading(backup.StartsWithBackupHeader), loses: lostOfBackup}

	Predictions = Kind{name: "a list of Convoy's predictions", table: true, holds: beginning("file,label,score,error", "file,predicted_", `file,"predicted_`, `{"image":`, "[\n  {\n    \"image\": ")}
	Features    = Kind{name: "a matrix of features that Convoy wrote", table: true, holds: reading(isOwnNPY)}
	FileList    = Kind{name: "a list of files that Convoy wrote", table: true, holds: beginning("file,error\n")}
	ImageList   = Kind{name: "a list of images that Convoy wrote", table: true, holds: beginning(core.ImageListHeader + "\n")}
	Suspects    = Kind{name: "a list of Convoy's suspect labels", where: " in another folder", table: true, holds: beginning("file,label,suggested,score\n", "file,target,label,suggested,score\n")}
	labels      = Kind{name: "a table of labels that Convoy wrote", where: " in another folder", table: true, holds: beginning("file,label,split\n")}
)

// lostOfBackup lets a backup replace only one of the same cluster. A cluster that has lost its data and
// started again is another one.
func lostOfBackup(old, next string) string {
	if clusterIn(old) != clusterIn(next) {
		return "is the backup of another cluster, or is damaged"
	}
	return ""
}

func clusterIn(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer func() { _ = f.Close() }() // only read
	return backup.ClusterUID(f)
}

// reading applies a test to a file's content. A file that cannot be read fails it.
func reading(test func(io.Reader) bool) func(path string) bool {
	return func(path string) bool {
		f, err := os.Open(path)
		if err != nil {
			return false
		}
		defer func() { _ = f.Close() }() // only read
		return test(f)
	}
}

// beginning tests whether a text file begins with one of the texts.
func beginning(texts ...string) func(path string) bool {
	return reading(func(r io.Reader) bool {
		head, err := io.ReadAll(io.LimitReader(r, 64))
		content := strings.TrimPrefix(string(head), csvout.Mark)
		return err == nil && slices.ContainsFunc(texts, func(text string) bool { return strings.HasPrefix(content, text) })
	})
}

// hasEarly reports whether the first megabyte of a stream has all the texts.
func hasEarly(r io.Reader, texts ...string) bool {
	head, err := io.ReadAll(io.LimitReader(r, 1<<20))
	for _, text := range texts {
		if !bytes.Contains(head, []byte(text)) {
			return false
		}
	}
	return err == nil
}

func isReport(r io.Reader) bool {
	return hasEarly(r, "<!doctype html>\n<html lang=\"en\" data-view=", " · Convoy</title>")
}

// isProfile looks for the types of samples in the table of strings of profile.proto.
func isProfile(r io.Reader) bool {
	plain, err := gzip.NewReader(r)
	return err == nil && hasEarly(plain, "\x32\x07samples\x32\x05count\x32\x03cpu\x32\x0bnanoseconds")
}

// PictureFile is a file that a command may draw into.
type PictureFile struct {
	*File
	Format string
}

// ClaimPicture is outfile.Claim for a picture in one of the formats. It returns nil for no path.
func ClaimPicture(c *cobra.Command, path string, formats []string, inputs ...string) (*PictureFile, error) {
	if path == "" {
		return nil, nil
	}
	format, err := FormatOf(c, path, formats...)
	if err != nil {
		return nil, err
	}
	f, err := Claim(c, path, Picture, inputs...)
	return &PictureFile{f, format}, err
}

// DerivedFrom is File.DerivedFrom. It does nothing for a nil picture.
func (f *PictureFile) DerivedFrom(sources ...string) {
	if f != nil {
		f.File.DerivedFrom(sources...)
	}
}

var OnlyPNG = []string{"png"}

// Draw writes the image that draw returns. An error of draw counts as bad input.
func (f *PictureFile) Draw(draw func() (*image.RGBA, error)) error {
	img, err := draw()
	if err != nil {
		return failure.Usage(err)
	}
	content, err := picture.PNG(img)
	if err != nil {
		return err
	}
	return f.Write(content)
}

// FormatOf returns the format that a file's ending names. A pipe without an ending gets the first.
func FormatOf(c *cobra.Command, path string, formats ...string) (string, error) {
	switch format := strings.TrimPrefix(strings.ToLower(filepath.Ext(path)), "."); {
	case slices.Contains(formats, format):
		return format, nil
	case IsStream(c, path):
		return formats[0], nil
	}
	return "", failure.Usagef("%s: name a file that ends in .%s", platform.Quote(path), strings.Join(formats, " or ."))
}

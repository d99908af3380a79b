package outfile

import (
	"bytes"
	"compress/gzip"
	"image"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/checkpoint"
	"convoy/cmd/internal/cli"
	"convoy/internal/cluster/backup"
	"convoy/internal/data/core"
	"convoy/internal/formats/csvout"
	"convoy/internal/formats/picture"
	"convoy/internal/modelfile/onnx"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
)

// A Kind of output is recognised by its content, so that the files of earlier releases count too.
type Kind struct {
	name    string // completes "FILE is not …"
	where   string // completes "name another file", if the command line has none
	mode    fs.FileMode
	durable bool // survives a power cut once the command has ended
	holds   func(path string) bool
}

const public, private = 0o666, 0o600 // before the umask

// The kinds of output.
var (
	Picture = Kind{name: "a picture that Convoy drew", mode: public, holds: reading(picture.Drew)}
	Report  = Kind{name: "a report of Convoy", mode: public, holds: reading(isReport)}
	Profile = Kind{name: "a CPU profile", mode: public, holds: reading(isProfile)}
	Backup  = Kind{name: "a backup of a cluster", mode: private, durable: true, holds: reading(backup.StartsWithBackupHeader)}
	Export  = Kind{name: "a network that Convoy exported", mode: public, holds: func(path string) bool {
		return reading(onnx.Begins)(path) || checkpoint.IsExport(path)
	}}
	Predictions = Kind{name: "a list of Convoy's predictions", mode: public, holds: beginning("file,label,score,error", "file,predicted_", `file,"predicted_`, `{"image":`, "[\n  {\n    \"image\": ")}
	Features    = Kind{name: "a matrix of features that Convoy wrote", mode: public, holds: reading(isOwnNPY)}
	FileList    = Kind{name: "a list of files that Convoy wrote", mode: public, holds: beginning("file,error\n")}
	ImageList   = Kind{name: "a list of images that Convoy wrote", mode: public, holds: beginning(core.ImageListHeader + "\n")}
	Suspects    = Kind{name: "a list of Convoy's suspect labels", where: " in another folder", mode: public, holds: beginning("file,label,suggested,score\n", "file,target,label,suggested,score\n")}
	Model       = Kind{name: "a checkpoint or an export of Convoy", mode: public, holds: func(path string) bool {
		return Checkpoint.holds(path) || checkpoint.IsExport(path)
	}}
	Checkpoint = Kind{name: "a checkpoint of Convoy", mode: public, holds: func(path string) bool {
		_, err := checkpoint.Recipe(path)
		return err == nil
	}}
)

// CheckpointOf is Checkpoint for a name that the user has not chosen. It replaces only a state of
// the same recipe, up to the given step: any other one may be the only copy of a trained model.
func CheckpointOf(recipeHash string, step uint64) Kind {
	return Kind{name: "an earlier checkpoint of this job", where: " with --out", mode: public, holds: func(path string) bool {
		m, err := checkpoint.About(path)
		return err == nil && m.Recipe.Hash().String() == recipeHash && uint64(m.Step) <= step
	}}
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
	return func(path string) bool {
		head, err := cli.ReadStart(path, 64)
		content := strings.TrimPrefix(string(head), csvout.Mark)
		return err == nil && slices.ContainsFunc(texts, func(text string) bool { return strings.HasPrefix(content, text) })
	}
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

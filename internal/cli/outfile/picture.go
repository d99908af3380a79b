package outfile

import (
	"image"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/internal/formats/picture"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
)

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

func (f *PictureFile) WritePNG(img image.Image) error {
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

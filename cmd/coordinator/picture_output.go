package main

import (
	"image"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/internal/cli"
	"convoy/internal/cli/outfile"
	"convoy/internal/formats/picture"
)

// pictureFile is a file that a command may draw into.
type pictureFile struct {
	*outfile.File
	format string
}

// claimPicture is outfile.Claim for a picture in one of the formats. It returns nil for no path.
func claimPicture(c *cobra.Command, path string, formats []string, inputs ...string) (*pictureFile, error) {
	if path == "" {
		return nil, nil
	}
	format, err := formatOf(c, path, formats...)
	if err != nil {
		return nil, err
	}
	f, err := outfile.Claim(c, path, outfile.Picture, inputs...)
	return &pictureFile{f, format}, err
}

var onlyPNG = []string{"png"}

func (f *pictureFile) writePNG(img image.Image) error {
	content, err := picture.PNG(img)
	if err != nil {
		return err
	}
	return f.Write(content)
}

// formatOf returns the format that a file's ending names. A pipe without an ending gets the first.
func formatOf(c *cobra.Command, path string, formats ...string) (string, error) {
	switch format := strings.TrimPrefix(strings.ToLower(filepath.Ext(path)), "."); {
	case slices.Contains(formats, format):
		return format, nil
	case outfile.IsStream(c, path):
		return formats[0], nil
	}
	return "", cli.Usagef("%s: name a file that ends in .%s", cli.Quote(path), strings.Join(formats, " or ."))
}

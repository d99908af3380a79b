package modelcmd

import (
	"bytes"
	"context"
	"sync"

	"github.com/spf13/cobra"

	"convoy/data/external"
	"convoy/infer"
)

// converters passes the user's HEIC, AVIF, JPEG XL and JPEG 2000 files to installed programs. `model serve`
// must not use it.
type converters struct {
	programs *external.Programs
	results  sync.Map // an external.Converted without its file, by an image's place in the order, until record
	tally    external.Tally
}

func newConverters() *converters { return &converters{programs: external.Installed()} }

// convert returns infer.Source.Convert for the image at a place. It shows a converter's result to see.
func (c *converters) convert(place int, see func(file []byte)) func(context.Context, []byte) ([]byte, error) {
	return func(ctx context.Context, file []byte) ([]byte, error) {
		if !external.Needed(bytes.NewReader(file)) {
			return file, nil
		}
		result, err := c.programs.Convert(ctx, file)
		if err != nil {
			return nil, err
		}
		file, result.File = result.File, nil
		c.results.Store(place, result)
		see(file)
		return file, nil
	}
}

// record counts the image at a place, and adds what its converter has left out. It reports whether err
// is for the lack of a converter.
func (c *converters) record(place int, image *infer.ImageInfo, err error) (missing bool) {
	stored, _ := c.results.LoadAndDelete(place)
	result, _ := stored.(external.Converted)
	image.Lost |= result.Lost
	return c.tally.Add(image.Name, result.By, err)
}

func (c *converters) note(command *cobra.Command) {
	if text := c.tally.Note(); text != "" {
		note(command, text)
	}
}

package modelcmd

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"convoy/data/imagefile"
	"convoy/internal/inspect"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text/printable"
)

// pictureFlags has the flags for reading pictures.
type pictureFlags struct{ invert, asIs bool }

func (f *pictureFlags) flags(c *cobra.Command) {
	c.Flags().BoolVar(&f.invert, "invert", false, "exchange light and dark")
	c.Flags().BoolVar(&f.asIs, "as-is", false, "use the whole picture: do not look for a figure in it")
}

// open reads the pictures on a command line, and all pictures of a folder. It returns those
// that can be read, with the errors of the others.
func (f pictureFlags) open(c *cobra.Command, t *inspect.Trained, paths []string) ([]*inspect.Image, error) {
	if t.Recipe.Data.Channels == 1 && !t.HasData() && !f.asIs {
		_, err := fmt.Fprintf(c.ErrOrStderr(), "warning: the data set %s that the network was trained on is not near %s, so whole pictures are used: name the set with --data\n",
			t.Recipe.Data.Name, printable.Text(t.File))
		if err != nil {
			return nil, err
		}
	}
	var pictures []*inspect.Image
	var wrong []error
	for _, path := range paths {
		files, err := picturesIn(path)
		if err != nil {
			wrong = append(wrong, err)
		}
		n := len(pictures) + len(files)
		if err := t.Afford(fmt.Sprintf("the input of %d pictures", n), int64(n)*int64(5*t.Net.Input().Len()), "name fewer at a time"); err != nil {
			return nil, err
		}
		for _, file := range files {
			p, err := t.Image(file, inspect.ImageOptions{Invert: f.invert, Whole: f.asIs})
			if err != nil {
				wrong = append(wrong, errors.New(printable.Text(err.Error())))
				continue
			}
			pictures = append(pictures, p)
			if err := f.warn(c, t, p); err != nil {
				return nil, err
			}
		}
	}
	return pictures, failure.Usage(errors.Join(wrong...))
}

// warn prints a warning if light and dark seem to be exchanged.
func (f pictureFlags) warn(c *cobra.Command, t *inspect.Trained, p *inspect.Image) error {
	if !p.Light || !t.TrainedOnDark() {
		return nil
	}
	other := "--invert exchanges light and dark"
	if f.invert {
		other = "leave out --invert"
	}
	_, err := fmt.Fprintf(c.ErrOrStderr(), "warning: %s is light at its border, but the network was trained on light figures on a dark background: %s\n", printable.Text(p.Path), other)
	return err
}

// picturesIn returns a folder's pictures in the order of their names, or path itself if it is
// not a folder.
func picturesIn(path string) ([]string, error) {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return []string{path}, nil // reading it says what is wrong
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, err
	}
	var files []string
	folders := false
	for _, e := range entries {
		name := e.Name()
		folders = folders || e.IsDir()
		if !e.IsDir() && name[0] != '.' && imagefile.HasEnding(name) {
			files = append(files, filepath.Join(path, name))
		}
	}
	switch {
	case len(files) > 0:
		return files, nil
	case folders:
		return nil, fmt.Errorf("folder %s has only folders in it: name one of them, or evaluate a whole data set with `coordinator model eval RUN --data %s`",
			printable.Text(path), platform.Quote(path))
	}
	return nil, fmt.Errorf("folder %s has no pictures: name a picture file", printable.Text(path))
}

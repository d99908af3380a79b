package formats

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"

	"convoy/internal/data/codepage"
	"convoy/internal/data/dataset"
	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/internal/notice"
	"convoy/internal/system/objects"
)

// A tree shows names and tables in UTF-8 if --encoding says what they are in. So the readers see the
// same set as after a conversion.

// readDecoded reads a set, and asks for its encoding if that matters. A run's job file keeps its guess.
func readDecoded(ctx context.Context, name, dir string, o dataset.Options) (dataset.Set, error) {
	files := tree.New(tree.NewSpool(ctx, o))
	files.Connect(ctx, cmp.Or(o.Scratch, os.TempDir()))
	files.Decoder.PrefersUTF8 = o.Rules.First()
	if err := files.Decoder.Use(o.Layout.Encoding); err != nil {
		return dataset.Set{}, errors.Join(err, files.Close())
	}
	s, err := readAsGiven(ctx, files, name, dir, o)
	switch {
	case errors.As(err, new(*objects.Error)), ctx.Err() != nil || o.Recorded && (err == nil || errors.As(err, new(*reading.Ambiguity))):
		return s, err
	case err == nil:
		notes, err := files.Decoder.Check(slices.Concat(s.ClassNames, s.Targets.Names))
		if err != nil {
			return dataset.Set{}, errors.Join(err, s.Close())
		}
		s.Notes.Add(notes...)
		return s, nil
	}
	if err = files.Decoder.Explain(err); err == codepage.ErrWestern {
		o.Layout.Encoding = codepage.Western
		s, err = readDecoded(ctx, name, dir, o)
		s.Notes.Add(notice.Notef("guessed_encoding", "names that are not in UTF-8 are read as windows-1252").Advise("--encoding names another encoding"))
	}
	return s, err
}

package decode

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/data/imagefile"
	"convoy/internal/notice"
)

// spoiling returns the losses that leave wrong pixels, and not only fewer. PNG and WebP define their
// fourth channel as opacity, but programs that write TIFF call any fourth band alpha.
func spoiling(format string) imagefile.Loss {
	const blank = imagefile.LostUnderAlpha | imagefile.LostOnWhite | imagefile.LostOnBlack
	if format == "TIFF" {
		return blank | imagefile.LostInBlend
	}
	return blank
}

// noteLosses adds a note for each kind of loss. It returns an error if a background that the user has
// not chosen spoils most images.
func (s *List) noteLosses(o dataset.Options) (losses []dataset.Loss, _ error) {
	var all imagefile.Loss
	for i := range s.Files {
		all |= s.Files[i].lost
	}
	for _, kind := range all.Kinds() {
		l, spoiled := dataset.Loss{Kind: kind}, 0
		for i := range s.Files {
			if f := &s.Files[i]; f.lost&kind != 0 {
				l.Files = append(l.Files, filepath.ToSlash(f.Path))
				if f.spoiled&kind != 0 {
					spoiled++
				}
			}
		}
		// The further pages of a file with channels cannot be chosen.
		if kind == imagefile.LostBands || kind == imagefile.LostPages && all&imagefile.LostBands == 0 {
			l.Bands = int(slices.MinFunc(s.Files, func(a, b File) int { return int(a.bands - b.bands) }).bands)
		}
		note := fmt.Sprintf("in %d of %d images, such as %s, %v", len(l.Files), len(s.Files), l.Files[0], l)
		if 2*spoiled > len(s.Files) && o.Filled && !o.Recorded {
			return nil, fmt.Errorf("%s: %s; --background white accepts the loss", s.Root, note)
		}
		losses = append(losses, l)
		if o.Summary == nil {
			s.Notes.Add(notice.Notef(cmp.Or(l.Reason(), "lost_content"), "%s", note))
		}
	}
	return losses, nil
}

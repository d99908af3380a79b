package imagefile

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"convoy/internal/job/coding"
)

// tifffile makes a page of the last two axes of an array, unless it takes the array for RGB. So an array of
// height × width × bands gets a page for each row of its image.

// rowPages are the pages of such a file.
type rowPages struct {
	first     tiffFile
	bandsLast bool // a page is width × bands, and not bands × width
	more      bool // the array has further axes
}

// joinRows makes t describe the whole image, if the names of an array's axes say that the pages are rows.
// As with other files, the first of the image's two axes runs down.
func (t *tiffFile) joinRows() error {
	if t.samples > 1 {
		return nil
	}
	a := t.array().squeezed()
	n := len(a.axes)
	if n < 3 || a.shape[n-2] != t.height || a.shape[n-1] != t.width {
		return nil
	}
	named := strings.Contains(a.axes, "X") && strings.Contains(a.axes, "Y")
	acrossImage := func(axis rune) bool { return axis == 'C' || axis == 'S' || named && axis != 'X' && axis != 'Y' }
	at := strings.IndexFunc(a.axes[n-2:], acrossImage)
	if at < 0 {
		return nil
	}
	band, column := n-2+at, n-1-at
	hasImage := !acrossImage(rune(a.axes[n-3])) && !acrossImage(rune(a.axes[column]))
	hasBands := a.axes[band] != 'Z' && a.axes[band] != 'T' && !strings.Contains(a.axes[:n-3], "C")
	if !hasImage || !hasBands || t.colours > blackIsZero {
		return unsupported{fmt.Sprintf("the pages of this TIFF file cut through its image, because its array has the axes %q: "+
			"move Y and X to the end with numpy.moveaxis, and save it again", a.axes)}
	}
	t.rows = &rowPages{first: *t, bandsLast: band == n-1, more: n > 3}
	t.height, t.width, t.samples = a.shape[n-3], a.shape[column], a.shape[band]
	return nil
}

// reader is tiffFile.reader for an image of this size. Like tifffile, it expects all pages to be stored like the first.
func (r *rowPages) reader(height, width int) (pixelReader, error) {
	pages := r.first.contiguous(r.first.pages(), height)
	if len(pages) < height || slices.ContainsFunc(pages[:height], page.unlike) {
		return nil, errRows
	}
	return func(wanted func(int) bool, use rowUser) error {
		t, budget := r.first, int64(2*maxBytes) // pages may share huge blocks, or long lists of them
		for y, p := range pages[:height] {
			t.shift = p.shift
			if p.directory != t.start {
				if err := t.read(p.directory); err != nil {
					return err
				}
			}
			l, err := t.layout()
			if err != nil {
				return err
			}
			if budget -= int64(l.across*l.width)*int64(l.down*l.height*t.pixelBytes()) + 64*int64(len(l.offsets)+len(l.lengths)); budget < 0 {
				return errors.New("its blocks are far larger than its pages")
			}
			err = t.blocks(l, wanted, func(line []byte, pixel, n, _, _ int) {
				if down, across := pixel/t.width, pixel%t.width; r.bandsLast {
					use(line, y*width+down, 1, across, n)
				} else {
					use(line, y*width+across, n, down, 1)
				}
			})
			if err != nil {
				return err
			}
		}
		return nil
	}, nil
}

// maxNarrow is the width up to which a page is too narrow to pass for an image without further evidence.
const maxNarrow = 16

// isNarrow reports whether n pages form an array whose last axis is short, and shorter than the other two.
func (t *tiffFile) isNarrow(n int) bool {
	return t.samples == 1 && t.width <= maxNarrow && t.width < min(t.height, n) && t.width > 1
}

// byShape returns what n pages are said to be, unless their shape casts doubt on it. tifffile calls the
// first axis C in the descriptions for ImageJ and OME, unless it is told otherwise.
func (t *tiffFile) byShape(n int, said coding.Pages) coding.Pages {
	likeImages := t.height == t.width && n != t.height || n < min(t.height, t.width)
	switch {
	case t.isNarrow(n) && said == coding.Unnamed:
		return coding.LikeRows
	case t.isNarrow(n), said == coding.Unnamed && !likeImages:
		return coding.MaybeRows
	}
	return said
}

package similar

import "convoy/internal/data/resize"

// A Watchlist recognises the duplicates and near-duplicates of some images, such as those of a test
// split. It compares an image with each of them, so any number of alike images hide no match.
type Watchlist struct {
	prints     []Print
	signatures []signature
	planes     [2]signature
	load       Loader
}

// NewWatchlist takes the prints of the images that load returns.
func NewWatchlist(prints []Print, load Loader) *Watchlist {
	w := &Watchlist{prints, make([]signature, len(prints)), hyperplanes(), load}
	for i := range prints {
		w.signatures[i] = signatureOf(foldTurns(&prints[i]), &w.planes)
	}
	return w
}

// Has reports whether m shows one of the images, after any turn. It is safe for concurrent use.
func (w *Watchlist) Has(m resize.Planes) (bool, error) {
	p := PrintOf(m)
	own := signatureOf(foldTurns(&p), &w.planes)
	var nearest shortlist
	for i := range w.signatures {
		if own.distance(&w.signatures[i]) > mostBits {
			continue
		}
		q := &w.prints[i]
		if p.hash() == q.hash() {
			return true, nil
		}
		if distance, ok := alike(&p, q, allTurns); ok && !p.Blank() && !q.Blank() {
			nearest.add(int32(i), distance)
		}
	}
	for _, c := range nearest {
		other, err := w.load(int(c.image))
		if err != nil {
			return false, err
		}
		if samePicture(Reduced(m), Reduced(other), nearestTurn(&p, &w.prints[c.image], allTurns)) {
			return true, nil
		}
	}
	return false, nil
}

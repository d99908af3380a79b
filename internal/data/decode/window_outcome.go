package decode

import (
	"fmt"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/window"
	"convoy/internal/job/coding"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/text"
	"convoy/job"
)

// choosing returns the choice of another window.
func choosing(meaning string, w job.Intensity) reading.Choice {
	return reading.Choice{Meaning: meaning, Add: reading.Reading{Layout: job.Layout{Intensity: w.String()}}}
}

// explainWindow tells the user which window was chosen, and why.
func (s *List) explainWindow(c window.Choice, depth imagefile.Depth) {
	ranges := lists.Map(c.Windows(), func(w job.Window) string { return strings.Replace(w.String(), ":", " to ", 1) })
	other := "--intensity LOW:HIGH sets another window"
	if len(ranges) > 1 {
		other = fmt.Sprintf("the bands differ too much to share a window, and --intensity %v names theirs", c.Intensity)
	}
	s.Notes.Add(notice.Notef("intensity_window", "the images have %v values, of which %s become black to white", depth, strings.Join(ranges, ", ")).Advise("%s", other))
	if n := len(c.Fills); n > 0 {
		s.Notes.Add(notice.Notef("fill_values", "the window leaves out the fill %s %s, far from all other values",
			dataset.Plural(n, "value", "values"), strings.Join(lists.Map(c.Fills, func(v float32) string { return fmt.Sprint(v) }), ", ")))
	}
	if len(c.Odd) > 0 {
		s.windowWarnings = append(s.windowWarnings, reading.Warning{
			Finding: fmt.Sprintf("a few images, such as %s, have values far from all others, so the intensity window leaves them out, and they lose their content", c.Odd[0]),
			Choices: []reading.Choice{choosing("they matter more than the shades of the other images", c.WithOdd)},
		})
	}
	s.explainPolarity(c)
}

func (s *List) explainPolarity(c window.Choice) {
	n, first := s.Count(func(f *File) bool { return f.coding != nil && f.coding.Inverted })
	files := fmt.Sprintf("%s, such as %s, %s high values as dark", text.NumberOf(n, "image"), first, dataset.Plural(n, "shows", "show"))
	switch {
	case c.AsStored:
		files += ", but the stored values match those of the other images, so they are not inverted"
	case c.Mirror != 0:
		files += fmt.Sprintf(", and the values use fewer bits than declared, so they are inverted within 0 to %v", c.Mirror)
	default:
		files += ", so the values are inverted, although the stored ones match those of the other images"
	}
	meaning := "the values themselves are inverted"
	if c.Other.AsStored {
		meaning = "only the display was inverted, as ImageJ does"
	}
	if c.Other != (job.Intensity{}) {
		s.windowWarnings = append(s.windowWarnings, reading.Warning{Finding: files, Choices: []reading.Choice{choosing(meaning, c.Other)}})
	} else if c.Mirror != 0 || c.AsStored {
		s.Notes.Add(notice.Notef("inverted_values", "%s", files))
	}
}

// judgeWindow describes the set's files, and warns about a window whose outcome is bad, whoever has chosen it.
func (s *List) judgeWindow(set *dataset.Set) {
	w := set.Values.Intensity
	var all []*coding.File
	for i := range s.Files {
		f := &s.Files[i]
		if f.coding == nil {
			continue
		}
		all = append(all, f.coding)
		if f.coding.Flat != 0 && set.Summarised {
			if set.Flat == nil {
				set.Flat = make([]uint32, len(s.Files))
			}
			set.Flat[i] = f.coding.Flat
		}
	}
	set.Coding, set.Warnings = coding.Of(len(s.Files), all...), s.windowWarnings
	if len(all) == 0 && w != (job.Intensity{}) {
		set.Coding.Plain = true
	}
	if !w.Fixed() {
		return
	}
	if warning, found := flattened(w, all); found {
		set.Warnings = append(set.Warnings, warning)
	} else if warning, found := s.lostByInversion(w, set.Coding); found {
		set.Warnings = append(set.Warnings, warning)
	}
}

// whichWindow turns the first warning of judgeWindow into a question, unless the user has given the window. An
// examination keeps the warnings.
func (s *List) whichWindow(set *dataset.Set, o dataset.Options) error {
	if len(set.Warnings) == 0 || o.Values.Intensity != (job.Intensity{}) || !s.choosesPixels(o) {
		return nil
	}
	for i := range set.Warnings {
		set.Warnings[i].Unanswered = true
	}
	if w := set.Warnings[0]; o.Asks() {
		return &reading.Ambiguity{Question: w.Finding, Choices: append(w.Choices, choosing("that is right", set.Values.Intensity))}
	}
	return nil
}

// excuseEmpty forgives the images that are flat within the window, if others are not: a set of sparse
// images has empty fields.
func (s *List) excuseEmpty(w job.Intensity) {
	kept, _ := s.Count(func(f *File) bool { return f.coding != nil && f.coding.Deep && f.lost&imagefile.LostInWindow == 0 })
	for i := range s.Files {
		if f := &s.Files[i]; kept > 0 && f.coding != nil && f.coding.Within(w) {
			f.lost &^= imagefile.LostInWindow
		}
	}
}

// flattened warns if the usual values of nearly all images lie outside the window, or within a few shades.
// Its dark end does not count, because the background of sparse images is flat too.
func flattened(w job.Intensity, all []*coding.File) (_ reading.Warning, found bool) {
	const dark, alike = 32, 4 // shades
	known := lists.Where(all, func(f *coding.File) bool { return f.Known })
	if len(known) == 0 {
		return reading.Warning{}, false
	}
	lows, highs := lists.Map(known, func(f *coding.File) float32 { return f.Low }), lists.Map(known, func(f *coding.File) float32 { return f.High })
	slices.Sort(lows)
	slices.Sort(highs)
	low, high, band := lows[len(known)/20], highs[len(known)-1-len(known)/20], w.Of(0)
	sparse := (low-band.Low)*band.Scale() < dark || known[0].Inverted && (band.High-high)*band.Scale() < dark
	own, ok := window.Rounded(low, high)
	flat, outside := (high-low)*band.Scale() < alike && !sparse, low > band.High || high < band.Low
	if !ok || !flat && !outside {
		return reading.Warning{}, false
	}
	windows := w.Windows()
	windows[0] = own
	caution := notice.Gravef(reading.Ambiguous, "the intensity window %v leaves hardly any shades of nearly all images, whose usual values reach from %v to %v", w, own.Low, own.High)
	return reading.WarningOf(caution, choosing("these values are the pictures", w.With(windows...))), true
}

// lostByInversion finds inverted files that the sample has missed, or that a given window was not made for.
func (s *List) lostByInversion(w job.Intensity, d coding.Files) (_ reading.Warning, found bool) {
	n, first := s.Count(func(f *File) bool {
		return f.coding != nil && f.coding.Inverted && f.lost&imagefile.LostInWindow != 0 && f.coding.Level > 2*w.Of(0).High
	})
	if n == 0 || d.Inverted != coding.Some || w.Mirror != 0 || w.AsStored {
		return reading.Warning{}, false
	}
	mirrored, asStored := w, w
	mirrored.Mirror, asStored.AsStored = coding.MirrorOf(w), true
	choices := []reading.Choice{choosing("their values use fewer bits than declared", mirrored)}
	if !d.DICOM {
		choices = append(choices, choosing("only their display was inverted, as ImageJ does", asStored))
	}
	return reading.Warning{
		Finding: fmt.Sprintf("%s, such as %s, %s high values as dark, and the inverted values lie outside the intensity window", text.NumberOf(n, "image"), first, dataset.Plural(n, "shows", "show")),
		Choices: choices,
	}, true
}

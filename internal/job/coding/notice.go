package coding

import (
	"fmt"
	"math"

	"convoy/job"
)

// Trained is what a network knows about its training files.
type Trained struct {
	Files  // zero for a model of an earlier release
	Window job.Intensity
}

// Notice says how files differ from the training files so that the network may answer wrongly, and after
// a colon what to do. It is "" if they do not. used is the window that they were read with: if the user has
// chosen another one, that is trusted. The text has no figure of a single image, so equal notices can be counted.
func (t Trained) Notice(d Files, used job.Intensity) string {
	if t.Window.Fixed() && !t.Plain && d.Plain {
		return fmt.Sprintf("the values have 8 bits, so the network's intensity window %v does not apply: give it files like those it was trained on", t.Window)
	}
	if used != t.Window {
		return ""
	}
	for _, check := range []func(Files) string{t.lacksSteps, t.otherBits, t.otherPolarity, t.otherLevel} {
		if notice := check(d); notice != "" {
			return notice
		}
	}
	return ""
}

// IsBlank reports whether a model must refuse a file that was read with the window used. missed says that this
// window has left hardly anything of the file's values.
func (t Trained) IsBlank(f File, missed bool, used job.Intensity) bool {
	return f.FlatOutside || missed && !t.isUsual(f.Look, used)
}

// isUsual reports whether an image is at the level of the training images. It may then be blank for a good reason, like
// an empty field among sparse images, or a slice of air in a narrow window for CT.
func (t Trained) isUsual(l Look, used job.Intensity) bool {
	shade := 1 / used.Scale()
	comparable := l.Known && len(used.Windows()) == 1 && used == t.Window && t.Levels != [2]float32{}
	return comparable && l.Level >= t.Levels[0]-shade && l.Level <= t.Levels[1]+shade
}

// BlankError returns the error for an image that a window makes blank. cause is its Notice, which may be "".
func BlankError(used job.Intensity, cause string) error {
	if cause != "" {
		return fmt.Errorf("the intensity window %v makes the image blank, because %s", used, cause)
	}
	return fmt.Errorf("the intensity window %v makes the image blank: set one that has its values with --intensity LOW:HIGH", used)
}

// lacksSteps finds files without the header that has changed the training files' values, such as arrays from Python.
func (t Trained) lacksSteps(d Files) string {
	otherFormat := t.DICOM && !d.DICOM || t.TIFF && !d.TIFF
	notInverted := t.Inverted == All && d.Inverted == "" && !t.Window.AsStored
	notMasked := t.Masked == All && d.Masked == ""
	steps := t.Steps(t.Window)
	if steps == "" || d.DICOM || !otherFormat && !notInverted && !notMasked {
		return ""
	}
	return "the values are taken as they are, but the headers of the training files have changed theirs: " +
		"give the original files, or unless you have done so, " + steps
}

// otherBits compares the declared bits. If the training files' are not known, it finds those that cannot fill the window.
func (t Trained) otherBits(d Files) string {
	w, own := t.Window, t.Bits[1]
	if !w.Fixed() || d.Bits[0] == 0 {
		return ""
	}
	switch {
	case own > 0 && d.Bits[0] >= t.Bits[0] && d.Bits[1] <= own:
		return ""
	case own == 0:
		if _, own = math.Frexp(float64(highest(w))); own <= d.Bits[0] || d.Rescaled {
			return ""
		}
	}
	bits := d.Bits[0]
	if bits >= t.Bits[0] && d.Bits[1] > own {
		bits = d.Bits[1]
	}
	if t.hasLevels(d, 0) && !t.hasLevels(d, own-bits) { // only the declaration differs
		return ""
	}
	return fmt.Sprintf("the depth is %d bits, but the network's intensity window is for %d: if the files use their range alike, add `--intensity %v`",
		bits, own, scaled(w, bits-own))
}

// minMargin is the factor by which a level may lie beyond those of the training images.
const minMargin = 1.5

// hasLevels reports whether the levels of d are like those of the training images, once the values have more bits.
func (t Trained) hasLevels(d Files, moreBits int) bool {
	low, high := math.Ldexp(float64(d.Levels[0]), moreBits), math.Ldexp(float64(d.Levels[1]), moreBits)
	return t.Levels[0] > 0 && low >= float64(t.Levels[0])/minMargin && high <= float64(t.Levels[1])*minMargin
}

// highest returns about the highest value that w was made for. Rounding has widened it by up to a tenth.
func highest(w job.Intensity) float32 { return w.Of(0).High / 1.1 }

// scaled returns the window for values with more or fewer bits.
func scaled(w job.Intensity, bits int) job.Intensity {
	by := func(v float32) float32 { return float32(math.Ldexp(float64(v), bits)) }
	w.Low, w.High = by(w.Low), by(w.High)
	for i, band := range w.PerBand {
		w.PerBand[i] = job.Window{Low: by(band.Low), High: by(band.High)}
	}
	if w.Mirror != 0 {
		w.Mirror = by(w.Mirror+1) - 1
	}
	return w
}

// otherPolarity finds inverted files where the training had none. TIFF's mark may be meant only for the
// display. DICOM's is reliable, but the values may use fewer bits than the file declares.
func (t Trained) otherPolarity(d Files) string {
	w := t.Window
	if !w.Fixed() || t.Inverted != "" || d.Inverted == "" || w.Mirror != 0 || w.AsStored {
		return ""
	}
	if !d.DICOM {
		w.AsStored = true
		return fmt.Sprintf("white is zero, so the values are inverted: if only the display was inverted, as in ImageJ, add `--intensity %v`", w)
	}
	if d.Levels[1] <= 2*w.Of(0).High {
		return ""
	}
	w.Mirror = MirrorOf(w)
	return fmt.Sprintf("MONOCHROME1 is inverted within more bits than the values use: add `--intensity %v`", w)
}

// MirrorFor returns the highest value of the fewest bits that hold v, from 8 bits on.
func MirrorFor(v float32) float32 {
	_, bits := math.Frexp(float64(v))
	return float32(math.Ldexp(1, min(max(bits, 8), 64)) - 1)
}

// MirrorOf is MirrorFor the values that w was made for.
func MirrorOf(w job.Intensity) float32 { return MirrorFor(highest(w)) }

// otherLevel finds another depth or unit by its outcome, where no header tells it. The margin grows with
// the spread of the training images. Values around 0 have no scale to compare, and CT has a fixed one.
func (t Trained) otherLevel(d Files) string {
	dimmest, brightest := float64(t.Levels[0]), float64(t.Levels[1])
	if !t.Window.Fixed() || dimmest <= 0 || d.Levels == [2]float32{} || t.Hounsfield && d.Hounsfield {
		return ""
	}
	const minShades = 2
	margin, visible := max(minMargin, math.Sqrt(brightest/dimmest)), minShades/float64(t.Window.Of(0).Scale())
	how := "higher"
	if low := float64(d.Levels[0]); low < dimmest/margin && dimmest-low > visible {
		how = "lower"
	} else if high := float64(d.Levels[1]); high <= brightest*margin || high-brightest <= visible {
		return ""
	}
	return fmt.Sprintf("the values are far %s than in all training images, whose medians were %v to %v: if the files have another depth or unit, scale the window %v with --intensity",
		how, t.Levels[0], t.Levels[1], t.Window)
}

package prepare

import (
	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/job/coding"
	"convoy/internal/job/reading"
	"convoy/internal/notice"
	"convoy/job"
)

// values returns the bands and the window that the weights were trained with. g may be nil.
func (g *initialWeights) values() job.Values {
	if g == nil || g.source == nil {
		return job.Values{}
	}
	r, _ := g.source.Recipe() // published weights have none
	return r.Data.Values
}

// checkWindow returns a question if a set has inherited the weights' intensity window, and that was made for other
// files. g may be nil.
func (g *initialWeights) checkWindow(set *data.Set) error {
	files, window := core.CodingOf(set), set.Manifest.Values.Intensity
	if g == nil || g.source == nil || files.Plain || files == (coding.Files{}) {
		return nil
	}
	how := g.source.TrainedFiles().Notice(files, window)
	if how == "" {
		return nil
	}
	choice := func(meaning, intensity string) reading.Choice {
		return reading.Choice{Meaning: meaning, Add: reading.Reading{Layout: job.Layout{Intensity: intensity}}}
	}
	return &reading.Ambiguity{Question: "the initial weights have an intensity window, but in some or all images " + how, Choices: []reading.Choice{
		choice("the values mean the same as in the weights' training", window.String()),
		choice("each file uses the whole range of its depth; LOW:HIGH names any other window", "full"),
	}}
}

// values returns those of the teacher. t may be nil.
func (t *teacherModel) values() job.Values {
	if t == nil {
		return job.Values{}
	}
	return t.card.Input.Values
}

// recordValues stores in f the bands and the window that its files were read with, so that they stay when
// the set grows. An imported set keeps its own, which may not be the network's.
func (o Opener) recordValues(f *job.File, set data.Manifest) {
	flags := func(v job.Values) reading.Reading { return reading.Reading{}.WithValues(v) }
	switch {
	case set.Values == job.Values{}:
	case f.Data.Dir != "" && !data.IsImported(f.Data.Dir):
		f.Data = reading.Of(f.Data).WithValues(set.Values).Source(f.Data)
	case o.values.Or(set.Values) != set.Values:
		o.tell(notice.Cautionf("imported_with_other_values", "%s was imported with `%s`, but the network was trained with `%s`",
			set.Name, flags(set.Values), flags(o.values)).
			Advise("import it again with these flags, unless its values mean something else"))
	}
}

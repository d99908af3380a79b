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

// unlike returns a caution if a set has inherited the weights' window, and that was made for other files. g may be nil.
func (g *initialWeights) unlike(set *data.Set) (caution notice.Notice) {
	files := core.CodingOf(set)
	if g == nil || g.source == nil || files.Plain || files == (coding.Files{}) {
		return caution
	}
	if how := g.source.TrainedFiles().Notice(files, set.Manifest.Values.Intensity); how != "" {
		caution = notice.Cautionf(reading.Ambiguous, "the job takes the intensity window of its initial weights, but in some or all images %s", how)
	}
	return caution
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

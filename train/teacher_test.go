package train_test

import (
	"context"
	"errors"
	"fmt"
	"image"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/prepare"
	"convoy/internal/test/datafiles"
	"convoy/internal/test/s3test"
	"convoy/job"
	"convoy/test/clustertest"
	"convoy/train"
)

// scenes returns a folder with some of an endless series of smooth images. They have two classes and several sizes.
func scenes(t *testing.T, first, end int) string {
	files := map[string][]byte{}
	for i := first; i < end; i++ {
		knots, random, side := make([]byte, 64), rand.New(rand.NewPCG(uint64(i), 1)), 40+i%3*8
		for k := range knots {
			knots[k] = byte(random.IntN(180) + i%2*70)
		}
		m := &image.Gray{Pix: core.Resize(knots, 1, 8, 8, side, side), Stride: side, Rect: image.Rect(0, 0, side, side)}
		files[fmt.Sprintf("%c/%03d.png", 'a'+i%2, i)] = datafiles.PNG(t, m)
	}
	return datafiles.Write(t, files)
}

// tiny returns a job for images of side × side pixels.
func tiny(t *testing.T, dir string, side int, overrides ...string) job.File {
	t.Helper()
	const text = "name: tiny\nmodel: {layers: [{type: gap}, {type: linear, out: 2}]}\ndata: {name: scenes, dir: %q}\ninput: {resize: %d}\nepochs: 2\nbatch: 8\n"
	f, err := job.Parse(fmt.Appendf(nil, text, dir, side), "job.yaml", overrides...)
	must(t, err)
	return f
}

func trained(t *testing.T, f job.File) *train.Result {
	t.Helper()
	res, err := train.Run(t.Context(), f, train.Options{Dir: t.TempDir(), Threads: 1})
	must(t, err)
	return res
}

func cautionsOfTeacher(res *train.Result) (found []train.Caution) {
	return slices.DeleteFunc(slices.Clone(res.Cautions), func(c train.Caution) bool { return c.Kind != cautions.TaughtBefore })
}

func TestStudentWithUnlabelledImages(t *testing.T) {
	few, all := scenes(t, 0, 40), scenes(t, 0, 70)
	teacher := trained(t, tiny(t, few, 32, "input.fit=crop"))
	studentOf := func(labelled, unlabelled string) job.File {
		return tiny(t, labelled, 8, "teacher="+teacher.Dir, "data.unlabelled_dir="+unlabelled)
	}
	student := trained(t, studentOf(few, all))
	r, err := job.ParseRecipe(student.Recipe)
	must(t, err)
	if student.TrainExamples != 36 || student.UnlabelledExamples != 30 || r.Data.Photos.Side != 37 || len(cautionsOfTeacher(student)) > 0 {
		t.Errorf("data %+v, cautions %+v", r.Data, student.Cautions)
	}
	if c := student.Comparison; c == nil || c.TestExamples != 4 || *c.Teacher.TestAccuracy != teacher.TestAccuracy || *c.Student.TestAccuracy != student.TestAccuracy || c.Teacher.Latency <= 0 {
		t.Errorf("comparison %+v", c)
	}

	network, err := scoring.Open(student.Dir)
	must(t, err)
	own, err := network.Set()
	must(t, err)
	again, err := prepare.Opener{}.ForRecipe(t.Context(), job.Source{Dir: few}, r)
	must(t, err)
	if own.Train.Len() != 36 || !network.TrainedOn(own.Manifest) || !network.TrainedOn(again.Manifest) {
		t.Errorf("the run has %+v, and its folder gives %+v", own.Manifest, again.Manifest)
	}

	s3 := s3test.Start(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	dir, remove := t.TempDir(), clustertest.StallAfter("tiny", 3)
	_, err = train.Run(ctx, studentOf(s3.PutFolder("few", few), s3.PutFolder("all", all)), train.Options{Dir: dir, Events: func(e train.Event) {
		if _, ok := e.(train.Started); ok {
			cancel()
		}
	}})
	remove()
	if !errors.Is(err, train.ErrInterrupted) {
		t.Fatalf("a cancelled run ended with %v", err)
	}
	// The run must make its shards again, without the teacher's run.
	m, err := scoring.ManifestAround(dir, r.Data)
	must(t, err)
	for _, s := range m.Shards {
		must(t, os.Remove(filepath.Join(dir, rundir.Data, "shards", s.SHA256)))
	}
	must(t, os.RemoveAll(teacher.Dir))
	resumed, err := train.Resume(t.Context(), dir, train.Options{Workers: 2})
	if err != nil || resumed.Digest != student.Digest || resumed.Comparison == nil {
		t.Errorf("resumed: %+v, %v; want digest %s", resumed, err, student.Digest)
	}
}

func TestStudentIsNotTestedOnWhatTrainedItsTeacher(t *testing.T) {
	teacher := trained(t, tiny(t, scenes(t, 0, 40), 32, "input.fit=crop"))
	student := trained(t, tiny(t, scenes(t, 0, 60), 8, "teacher="+teacher.Dir, "data.unlabelled_dir="+scenes(t, 50, 70)))
	filesOf := func(run, split string) []string {
		network, err := scoring.Open(run)
		must(t, err)
		set, err := network.Set()
		must(t, err)
		files, err := set.Files(split)
		must(t, err)
		return files
	}
	taught, tested := filesOf(teacher.Dir, data.Train), filesOf(student.Dir, data.Test)
	if len(tested) != 6 || slices.ContainsFunc(tested, func(file string) bool { return slices.Contains(taught, file) }) || student.Comparison.Taught > 0 {
		t.Errorf("tested on %q, comparison %+v; the teacher was trained on %q", tested, student.Comparison, taught)
	}

	must(t, os.RemoveAll(teacher.Dir))
	recorded, err := prepare.ReadJobFile(filepath.Join(student.Dir, rundir.JobFile), nil)
	must(t, err)
	if again := trained(t, recorded); again.Digest != student.Digest {
		t.Errorf("the run's job file gives %s, want %s", again.Digest, student.Digest)
	}
	longer, err := train.Resume(t.Context(), student.Dir, train.Options{Dir: t.TempDir()}, "epochs=3")
	if err != nil || longer.DataJSON != student.DataJSON || !slices.Equal(filesOf(longer.Dir, data.Test), tested) {
		t.Errorf("continued: %+v, %v", longer, err)
	}
}

func TestTeacherAddedToARun(t *testing.T) {
	few := scenes(t, 0, 40)
	small, large := trained(t, tiny(t, few, 8)), trained(t, tiny(t, few, 32, "input.fit=crop"))
	from := small
	for _, c := range []struct {
		teacher *train.Result
		side    int
	}{{small, 10}, {large, 37}} {
		f, err := prepare.ReadJobFile(filepath.Join(from.Dir, rundir.JobFile), []string{"teacher=" + c.teacher.Dir})
		must(t, err)
		from = trained(t, f)
		if r, err := job.ParseRecipe(from.Recipe); err != nil || r.Data.Photos.Side != c.side {
			t.Errorf("data %+v, %v: want photos of %d pixels", r.Data, err, c.side)
		}
	}
	longer, err := train.Resume(t.Context(), small.Dir, train.Options{Dir: t.TempDir()}, "epochs=3", "teacher="+large.Dir)
	must(t, err)
	if r, err := job.ParseRecipe(longer.Recipe); err != nil || !r.Taught() || r.Data.Photos.Side != 0 {
		t.Errorf("continued with a teacher: %+v, %v: want the same set", r, err)
	}
}

func TestTeacherThatHasSeenAllImages(t *testing.T) {
	few := scenes(t, 0, 40)
	teacher := trained(t, tiny(t, few, 32, "input.fit=crop", "data.folds=2"))
	student := trained(t, tiny(t, few, 8, "teacher="+teacher.Dir))
	if len(student.Cautions) != 1 || student.Cautions[0].Kind != cautions.SeenLeftOut || student.Comparison.TestExamples != 0 {
		t.Errorf("cautions %+v, comparison %+v", student.Cautions, student.Comparison)
	}
	if pooled := student.Comparison.Teacher.CrossValidated; pooled == nil || *pooled != teacher.CrossValidation.Accuracy {
		t.Errorf("the teacher has %+v, want its pooled accuracy", student.Comparison.Teacher)
	}
}

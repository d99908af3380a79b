package job

import (
	"errors"
	"fmt"
	"strings"
)

// Teacher is a trained network whose probabilities a job learns besides the labels: knowledge
// distillation (Hinton, Vinyals and Dean, "Distilling the knowledge in a neural network", 2015). The
// zero value is none.
type Teacher struct {
	// From names a run, a model file or a cluster's job. It is not part of the recipe, which
	// identifies the model itself.
	From string `json:"-"`
	// Temperature softens the probabilities of teacher and student. A recipe with a teacher has one.
	Temperature float32       `json:"temperature"`
	Loaded      LoadedTeacher `json:"loaded"`
}

// LoadedTeacher identifies the teacher's model file. The client sets it.
type LoadedTeacher struct {
	Manifest string `json:"manifest"` // digest of the manifest of the blob that holds the file
	Bytes    int    `json:"bytes"`    // of the file
	MMACs    int    `json:"mmacs"`    // millions of multiply-adds for an image, for estimates
}

// Taught reports whether the recipe has a teacher.
func (r Recipe) Taught() bool { return r.Teacher.Loaded.Manifest != "" }

// Stored names the teacher's blob as Recipe.Stored names that of the initial weights.
func (t Teacher) Stored() Start { return Start{State: t.Loaded.Manifest, Manifest: t.Loaded.Manifest} }

const maxTemperature = 100

var temperatures = bounds{func(v float32) bool { return v == 0 || v >= 1 && v <= maxTemperature }, fmt.Sprint("from 1 to ", maxTemperature)}

var someTeacher = fmt.Sprintf("teacher.loaded={manifest: %q, bytes: 1, mmacs: 1}", strings.Repeat("1", 64))

func hasTeacher(f *File) bool { return f.Teacher.From != "" || f.Teacher.Loaded != LoadedTeacher{} }

// loadedTeacherText returns the group teacher.loaded as YAML.
func loadedTeacherText(f *File) string {
	l := f.Teacher.Loaded
	return fmt.Sprintf("{manifest: %q, bytes: %d, mmacs: %d}", l.Manifest, l.Bytes, l.MMACs)
}

// checkTeacher checks the teacher's keys against the others, and returns the one that is wrong.
func (f File) checkTeacher() (key string, err error) {
	switch l := f.Teacher.Loaded; {
	case !hasTeacher(&f) && f.Teacher.Temperature != 0:
		return "teacher.temperature", errors.New("teacher.temperature needs a teacher: name a run with --teacher, or leave it out")
	case !hasTeacher(&f) && f.Data.UnlabelledDir != "":
		return "data.unlabelled_dir", errors.New("unlabelled images need a teacher that labels them: train one on the labelled images, and name its run with --teacher")
	case f.Data.UnlabelledDir != "" && samplesClasses(f.Sampling):
		return "sampling", fmt.Errorf("sampling %s needs the label of each image: take class_weights balanced instead, or balance the teacher's training", f.Sampling)
	case l != LoadedTeacher{} && (!isDigest(l.Manifest) || l.Bytes < 1):
		return "teacher.loaded", errors.New("teacher.loaded needs the digest and the size of the teacher's file: leave it out, it is written when the job is submitted")
	case hasTeacher(&f) && f.Loss == LossSquaredDistance:
		return "loss", fmt.Errorf("loss %s has no probabilities that a teacher could correct: leave out the loss, or the teacher", f.Loss)
	}
	return "", nil
}

// checkTaught checks what only a recipe can get wrong about its teacher.
func (r Recipe) checkTaught() error {
	if r.Taught() && r.Teacher.Temperature == 0 {
		return errors.New("teacher.temperature 0: a recipe with a teacher has one")
	}
	if r.Data.Unlabelled > 0 && r.SamplesClasses() {
		return fmt.Errorf("sampling %s needs the label of each image, but data set %s has unlabelled ones: take class_weights balanced instead", r.Sampling, r.Data.Name)
	}
	if r.Data.Unlabelled > 0 && !r.Taught() {
		return fmt.Errorf("data set %s has %d unlabelled images: name a teacher for them with --teacher", r.Data.Name, r.Data.Unlabelled)
	}
	return nil
}

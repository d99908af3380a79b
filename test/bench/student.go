package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"convoy/api"
	"convoy/client"
	"convoy/internal/system/failpoint"
	"convoy/job"
	"convoy/train"
)

func studentPart() part {
	return part{
		name:     "student",
		subjects: []string{"mobilenet-v3-small"}, measure: studentJob,
		columns: append(labels("student", "photos", "ms for a photo: forward, training, teacher"),
			figure("one machine, seconds", "one"), figure("eight", "eight"), ratio("speed-up", "one", "eight")),
	}
}

// studentJob is wholeJob for a network that DINOv2 teaches on unlabelled photos.
func studentJob(ctx context.Context, m *machine, model string) (rows []row, err error) {
	if m.photos == "" || m.unlabelled == "" {
		return nil, errors.New("name the photos with --photos and --unlabelled")
	}
	speed, err := m.measureSpeed(ctx, "model.name="+model)
	if err != nil {
		return nil, err
	}
	err = inScratch(func(dir string) error {
		teacher := filepath.Join(dir, "teacher")
		f, err := m.tuning("model.name=dinov2-small", simulated) // what it answers changes no time
		if err == nil {
			_, err = train.Run(ctx, f, train.Options{Dir: teacher})
		}
		taught := []string{"model.name=" + model, "teacher=" + teacher}
		if err == nil {
			speed.Teacher, err = m.measureTeacher(ctx, taught)
		}
		if err != nil {
			return err
		}
		one := append(taught, "data.unlabelled_dir="+m.unlabelled)
		times := fmt.Sprintf("%.1f, %.1f, %.1f", 1000*speed.Forward.Seconds(), 1000*speed.Training.Seconds(), 1000*speed.Teacher.Seconds())
		rows, err = m.oneAndEight(ctx, model, times, speed, one)
		return err
	})
	return rows, err
}

// oneAndEight measures a job in turn on one machine, and with a plan on eight. times describes the speed.
func (m *machine) oneAndEight(ctx context.Context, subject, times string, s failpoint.Speed, settings []string) ([]row, error) {
	eight, err := m.openSimulated(ctx, append([]string{planForEight}, settings...)...)
	if err != nil {
		return nil, err
	}
	defer eight.Close()
	d := eight.Recipe.Data
	r := newRow(subject, d.Train+d.Val+d.Test, times)
	return []row{r}, m.inTurn(
		func() error { return m.onOneMachine(ctx, settings, s, addDuration(r, "one")) },
		func() error {
			_, err := onEightMachines(ctx, eight.Submission("", ""), s, gigabit, addDuration(r, "eight"))
			return err
		})
}

// measuredSteps is how many steps of all layers measureSpeed waits for.
const measuredSteps = 24

var errMeasured = errors.New("measured")

// measureSpeed begins the default job for real. Its first step waits for the features of all
// photos, and later ones train all layers.
func (m *machine) measureSpeed(ctx context.Context, settings ...string) (speed failpoint.Speed, err error) {
	f, err := m.tuning(settings...)
	if err != nil {
		return speed, err
	}
	err = inProcess(ctx, f, func(ctx context.Context, c *client.Client, id string) error {
		var r job.Recipe
		err := c.Watch(ctx, id, func(s *api.JobStatus) (err error) {
			if r, err = job.ParseRecipe([]byte(s.Recipe)); err != nil || s.Timing == nil || r.Sequence().TrainingBefore(int(s.Step)) < r.LastStage().First+measuredSteps {
				return err
			}
			speed.Training = time.Duration(s.Timing.Workers[0].ExampleSeconds * float64(time.Second))
			return errMeasured
		})
		if !errors.Is(err, errMeasured) {
			return errors.Join(err, errors.New("the job is too short to measure: take 4,000 photos"))
		}
		for row, err := range c.Rows(ctx, id, 0) {
			speed.Forward = time.Duration(row.GetTookUs()) * time.Microsecond / time.Duration(r.Data.Train+r.Data.Val+r.Data.Test)
			return err
		}
		return nil
	})
	return speed, err
}

// measureTeacher returns the time for a photo in the real pass of a job's teacher.
func (m *machine) measureTeacher(ctx context.Context, settings []string) (each time.Duration, err error) {
	const photos = 200
	f, err := m.tuning(settings...)
	if err != nil {
		return 0, err
	}
	err = inProcess(ctx, f, func(ctx context.Context, c *client.Client, id string) error {
		var first uint32
		var began time.Time
		err := c.Watch(ctx, id, func(s *api.JobStatus) error {
			switch x := s.Extraction; {
			case !x.GetTeacher() || x.Done == 0:
			case first == 0:
				first, began = x.Done, time.Now()
			case x.Done >= first+photos:
				each = time.Since(began) / time.Duration(x.Done-first)
				return errMeasured
			}
			return nil
		})
		if !errors.Is(err, errMeasured) {
			return errors.Join(err, errors.New("the teacher's pass is too short to measure: take 500 training photos"))
		}
		return nil
	})
	return each, err
}

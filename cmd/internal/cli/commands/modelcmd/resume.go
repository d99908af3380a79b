package modelcmd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"path/filepath"
	"slices"
	"strings"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/parts"
	"convoy/digest"
	"convoy/infer"
	"convoy/internal/data/search"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/job/card"
	"convoy/internal/lists"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/internal/text/printable"
	"convoy/job"
)

// resumeHelp ends the help of the commands that keep their results.
const resumeHelp = `

While the command writes a file, it keeps the finished results in a hidden
folder beside it. After an interruption or a crash, repeat the command: it
computes only the images that are missing or have changed. With --distributed,
the tasks of srun, mpirun or an Indexed Job divide the images. They must all
see the folder of the file.`

// An output is the regular files that a command writes from its results.
type output struct {
	files    []*outfile.File
	form     string // names all that decides the product's rows, other than the classifier
	rowBytes int    // roughly
	// rename returns the row of an image that was read, for another spelling of its name.
	rename func(row []byte, from, to string) []byte
	// fill writes the files, which are given in the same order.
	fill func(files []*outfile.File, results iter.Seq2[result, error]) error
	// report prints the command's result.
	report func(counts) error
}

// identify names all that decides a network's results for an image. It hashes the weights themselves,
// because a job's digest also stands for their average, and for exports in fewer bits.
func identify(t *scoring.Network, o infer.Options) (string, error) {
	c, err := t.Card()
	if err != nil {
		return "", err
	}
	o.Threads = 0
	calibration, errCalibration := card.EncodeCalibration(c.Calibration)
	described, err := json.Marshal([]any{c.Input, c.Classes, c.Kind(), c.Scales, c.Ranges, c.Positive, calibration})
	return fmt.Sprintf("release %s, arithmetic version %d\nnetwork %s, recipe %v\nweights %v\ncard %v\noptions %+v\n",
		cli.Release(), job.ArithmeticVersion, t.Recipe.Model, t.Recipe.Hash(),
		digest.Tensors("inference", digest.Vector{Name: "weights", Floats: t.Params}, digest.Vector{Name: "thresholds", Floats: c.Thresholds}),
		digest.Of(described), o), cmp.Or(errCalibration, err)
}

// A resumable is a survey that keeps its results in parts until it writes its output.
type resumable struct {
	*survey
	output
	tasks  *taskFlags
	places []string // of the files

	walked bool     // a walk has come to its end
	notes  []string // of that walk, if the task that joins the parts prints them
	warned int      // light images that have got a warning when they were computed
}

// write runs a survey to its end, and reports the output unless another task does.
func (f *taskFlags) write(s *survey, out output) error {
	r := &resumable{survey: s, output: out, tasks: f}
	o, err := r.run()
	if s.end(); err != nil {
		return err
	}
	name := platform.Quote(out.files[0].Path)
	switch {
	case o.By == parts.ThisTask:
		err = s.failures()
		if o.Reused > 0 && r.alone() && o.Read > 0 {
			note(s.c, fmt.Sprintf("reused the results of %d of %s", o.Reused, text.NumberOf(o.Read+o.Unread, "image")))
		}
	case o.By == parts.AnEarlierRun && f.task.Number == 0:
		note(s.c, text.If(o.Read > 0, name+" already has the results of this model for these images: remove it to compute them again"))
		if o.Failure != "" {
			err = failure.Usage(errors.Join(lists.Map(strings.Split(o.Failure, "\n"), errors.New)...))
		}
	default:
		note(s.c, text.If(!f.task.OneOutput, "another task has ended the work on "+name+", and reports the result"))
		return nil
	}
	if o.Read > 0 || err == nil {
		err = cmp.Or(out.report(counts{o.Read, o.Unread}), err)
	}
	if err != nil {
		return finalError{err}
	}
	return nil
}

func (r *resumable) run() (o parts.Outcome, err error) {
	for _, file := range r.files {
		place, err := file.Place()
		if err != nil {
			return o, err
		}
		r.places = append(r.places, place)
	}
	settings, err := r.model.identify()
	if err != nil {
		return o, err
	}
	if r.alone() {
		r.total = r.inputs.List(r.c.Context())
	}
	return parts.Run(r.c.Context(), parts.Job{
		Outputs: r.places, Settings: fmt.Sprintf("%soutput %s\nencoding %d\n", settings, r.form, resultEncoding), Task: r.tasks.task,
		Cost:        parts.Cost{MACs: r.model.macs, Bytes: r.rowBytes},
		Fingerprint: r.fingerprint, Walk: r.walk, Compute: r.compute, Join: r.join,
		Note: r.note, Progress: func(images int) { r.meter.Set(int64(images), int64(r.total)) },
	})
}

func (r *resumable) alone() bool { return r.tasks.task.Tasks <= 1 }

func (r *resumable) fingerprint(ctx context.Context, progress func()) (f search.Fingerprint, err error) {
	f, r.total, err = r.inputs.Fingerprint(ctx, progress)
	return f, err
}

func (r *resumable) walk(ctx context.Context) iter.Seq2[search.Image, error] {
	return func(yield func(search.Image, error) bool) {
		defer context.AfterFunc(ctx, r.hangUp)() // another task may end the work while S3 does not answer this one
		var notes []string
		for m := range r.inputs.Images(ctx, func(text string) {
			if !r.alone() {
				notes = append(notes, text)
			} else if !r.walked {
				r.note(text)
			}
		}) {
			if !yield(m, nil) {
				return
			}
		}
		if err := cmp.Or(ctx.Err(), r.inputs.Err()); err != nil {
			yield(search.Image{}, err)
			return
		}
		r.walked, r.notes = true, notes
	}
}

func (r *resumable) compute(ctx context.Context, images iter.Seq[search.Image]) iter.Seq2[parts.Result, error] {
	return func(yield func(parts.Result, error) bool) {
		defer context.AfterFunc(ctx, r.hangUp)()
		var encoded []byte
		for done, err := range r.model.results(ctx, r.product, r.inputs, images) {
			if done.fate == fateLight && r.alone() && r.warned < fewImages { // in time to stop and add --invert
				r.warned++
				r.warnLight(done.name)
			}
			encoded = done.appendTo(encoded[:0])
			retry := done.fate == fateUnconverted || done.fate == fateBroken && !errors.Is(done.why, infer.ErrNotImage)
			if !yield(parts.Result{Data: encoded, Content: done.content, Retry: retry}, cmp.Or(err, done.vanished)) {
				return
			}
		}
	}
}

// restore decodes a result, and spells its image's name as this command does.
func (r *resumable) restore(kept parts.Kept) (result, error) {
	done, err := decodeResult(kept.Data)
	if err != nil || done.name[:done.prefixBytes] == kept.Prefix {
		return done, err
	}
	earlier := done.name
	done.name = kept.Prefix + earlier[done.prefixBytes:]
	if done.why == nil {
		done.row = r.rename(done.row, earlier, done.name)
		return done, nil
	}
	var row bytes.Buffer
	err = r.product.unread(&row, done.name, done.why)
	done.row = row.Bytes()
	return done, err
}

// join writes the output. It counts the results from the start, because an earlier call may have failed.
func (r *resumable) join(stage string, results iter.Seq2[parts.Kept, error]) (s parts.Summary, err error) {
	r.tasks.speak(r.c)
	for _, text := range r.notes {
		r.note(text)
	}
	r.tally = tally{c: r.c, model: r.survey.model, above: r.meter.Above, lightNamed: r.warned > 0}
	r.meter.Stage("writing "+r.files[0].Path, "images")
	files := slices.Clone(r.files)
	for i, place := range r.places {
		if filepath.Dir(place) == filepath.Dir(r.places[0]) { // a link may lead to another disk
			files[i] = files[i].StagedIn(stage)
		}
	}
	err = r.fill(files, r.counted(func(yield func(result, error) bool) {
		for kept, err := range results {
			var next result
			if err == nil {
				next, err = r.restore(kept)
			}
			if !yield(next, err) {
				return
			}
		}
	}))
	if err != nil && !errors.Is(err, errNoneRead) {
		r.tally = tally{c: r.c} // nothing to conclude
		return s, err
	}
	s = parts.Summary{Read: r.read, Unread: r.unread}
	if err := r.failures(); err != nil {
		s.Failure = printable.Error(err)
	}
	return s, nil
}

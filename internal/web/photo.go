package web

import (
	"cmp"
	"context"
	"errors"
	"html/template"
	"io"
	"math"
	"net/http"

	"google.golang.org/grpc/codes"

	"convoy/infer"
	"convoy/internal/evaluate/runmodel"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/runs"
	"convoy/internal/system/bounded"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/internal/system/platform"
)

// Limits of visitors' photos.
const (
	maxPhotoBytes  = 20 << 20
	maxPhotoPixels = 64 << 20
	maxPhotos      = 4 // that arrive, wait or are examined
)

// photoPixels also keeps a decoded photo within an eighth of the memory.
func photoPixels() int {
	const perPixel = 10 // bytes
	return int(min(maxPhotoPixels, host.Memory()/8/perPixel))
}

// photo is the view that takes a visitor's photo. assets/photo.js posts it.
func (v *visit) photo() view {
	return v.ofJob(v.Query.Get("job"), func(d *jobView) {
		if v.Visitor.WatchOnly {
			v.note(errNoPhoto)
		} else {
			d.Photo.Ready = v.mayOpen(d.Run.JobStatus, &d.Photo.Note)
			d.addModelCautions()
		}
	}, "photo")
}

type photoView struct {
	Ready bool
	Note  string // why it is not ready
}

// Limit is the size of the largest file in bytes.
func (photoView) Limit() int64 { return maxPhotoBytes }

var errNoAnswer = refusal(codes.FailedPrecondition, "the cluster has not answered: try again")

var errNoPhoto = refusal(codes.PermissionDenied, "this link is only for watching: to classify a photo, ask for a full link")

// A photoAnswer is the newest checkpoint's answer for a photo.
type photoAnswer struct {
	Step       int
	Classes    []infer.Class
	Values     []infer.Value // of a regression model, which has no Classes
	Explained  int           // the class or the target of the map
	Name       string        // of that
	Noun       string        // "class" or "target"
	Rule       string        // see scoring.Network.Rule
	Unlabelled bool          // multi-label only: no class is above its threshold
	Changes    string
	Picture    template.URL
	Legend     string

	Calibrated   bool
	Uncalibrated string                     // why the model does not use its run's calibration, or ""
	Calibrate    runmodel.CalibrationAdvice // zero for a calibrated run, and for a cluster's job
	MaxDistance  float32                    // 0 if the model marks no images
	Distance     float32
	Unfamiliar   bool
}

// classifyPhoto answers with a part of the view, or with an error as plain text.
func (p *Page) classifyPhoto(w http.ResponseWriter, r *http.Request) {
	select {
	case p.photos <- struct{}{}:
		defer func() { <-p.photos }()
	default:
		http.Error(w, "other photos are waiting: try again in a moment", http.StatusTooManyRequests)
		return
	}
	answer, err := p.newVisit(r.Context(), "photo", r.URL.Query()).answerPhoto(http.MaxBytesReader(w, r.Body, maxPhotoBytes))
	var part template.HTML
	if err == nil {
		part, err = fragment("answer", answer)
	}
	var why string
	if err != nil {
		why = adviceForPhoto(err.Error(), platform.Coordinator("model", "predict", platform.Operand(r.URL.Query().Get("job")), "PHOTO"))
	}
	switch {
	case errors.Is(err, errResting):
		http.Error(w, "photos may take only a small share of this machine's time: try again in a minute, or use `coordinator model explain`", http.StatusTooManyRequests)
	case errors.As(err, new(*http.MaxBytesError)):
		http.Error(w, "the file has more than "+host.Bytes(maxPhotoBytes)+": make it smaller", http.StatusRequestEntityTooLarge)
	case errors.Is(err, infer.ErrTooLarge):
		http.Error(w, why, http.StatusRequestEntityTooLarge)
	case errors.Is(err, infer.ErrNotImage):
		http.Error(w, why, http.StatusBadRequest)
	case err != nil:
		http.Error(w, why, httpStatus(err))
	default:
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		_, _ = io.WriteString(w, string(part)) // the browser may have left
	}
}

// answerPhoto reads the body only if the visitor may use the job's network.
func (v *visit) answerPhoto(body io.Reader) (a *photoAnswer, err error) {
	if v.Visitor.WatchOnly {
		return nil, errNoPhoto
	}
	note := errNoAnswer.Error()
	j, class := v.status(v.Query.Get("job")), v.number("class", infer.Best, math.MaxInt32)
	if j == nil || !v.mayOpen(j, &note) || v.Problem != nil {
		return nil, cmp.Or(v.Problem, refusal(codes.FailedPrecondition, "%s", note))
	}
	file, err := bounded.ReadAll(body, maxPhotoBytes)
	if err != nil {
		return nil, failure.Mark(err, infer.ErrNotImage)
	}
	p := &v.page.painter
	err = p.work(v.ctx, v.page.reader, j, &p.photosPaid, false, func() (err error) {
		a, err = v.explainCalibrated(j.Job, p.loaded.model.Network, file, class)
		return err
	})
	return a, err
}

// explainCalibrated also says whether the model is calibrated, and how to calibrate that of a run's folder.
func (v *visit) explainCalibrated(job string, t *scoring.Network, file []byte, class int) (*photoAnswer, error) {
	a, err := explain(v.ctx, t, file, class)
	if err != nil {
		return nil, err
	}
	if t.UnusedCalibration != nil {
		a.Uncalibrated = t.UnusedCalibration.Error()
	}
	if a.Calibrated = !t.Calibration().IsZero(); !a.Calibrated && !v.HasCluster() {
		a.Calibrate = runmodel.AdviseCalibration(v.ctx, runs.Open(job), t, job, false)
	}
	return a, nil
}

func explain(ctx context.Context, m *scoring.Network, file []byte, class int) (*photoAnswer, error) {
	network, err := m.Model(infer.Options{Threads: 1, MaxPixels: photoPixels()})
	if err != nil {
		return nil, err
	}
	in, err := network.Prepare(ctx, infer.Bytes(file))
	if err != nil {
		return nil, err
	}
	e, picture, err := scoring.Explain(ctx, network, in, file, class)
	if err != nil {
		return nil, refusal(codes.InvalidArgument, "%v", err)
	}
	var urls encoder
	a := &photoAnswer{
		Step: m.Step, Classes: e.Answer.Leading(scoring.TopN), Values: e.Values(), Unlabelled: len(e.Labels()) == 0,
		Explained: cmp.Or(e.Class.Index, e.Value.Index), Name: cmp.Or(e.Class.Name, e.Value.Name), Rule: m.Rule(), Noun: m.Kind().Noun(1),
		Changes: e.Image.Changes.String(), Picture: urls.url(picture), Legend: e.Legend(),
		MaxDistance: network.Describe().MaxDistance, Distance: e.Distance, Unfamiliar: e.Unfamiliar,
	}
	return a, urls.err
}

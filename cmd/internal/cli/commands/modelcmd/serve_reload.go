package modelcmd

import (
	"context"
	"errors"
	"image"
	"math"
	"os"
	"runtime/debug"
	"slices"
	"sync"

	"github.com/spf13/cobra"
	"go.uber.org/zap"

	"convoy/infer"
	"convoy/infer/inferhttp"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/system/failure"
)

// A loaded model outlives its file, the connection to a cluster, and the data set.
type loaded struct {
	*infer.Model
	outputs  cautions.Outputs
	identity string // names its weights, its preprocessing and its decision rule
}

// load reads a model into memory.
func (f *serveFlags) load(c *cobra.Command, name string) (model loaded, err error) {
	err = f.withClassifier(c, name, func(m classifier) (err error) {
		model = loaded{Model: m.Model, outputs: m.outputs}
		m.noteRule(c)
		model.identity, err = m.identify()
		return err
	})
	return model, err
}

// reloadOn replaces the handler's model at each signal. stop also interrupts a reading.
func (f *serveFlags) reloadOn(c *cobra.Command, signals <-chan os.Signal, name string, h *inferhttp.Handler, log *zap.Logger) (stop func()) {
	outer := c.Context()
	ctx, cancel := context.WithCancel(outer)
	c.SetContext(ctx)
	log = log.With(zap.String("path", name))
	var running sync.WaitGroup
	running.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-signals:
			}
			var err error
			if p := failure.CatchPanic(func() { err = f.reload(c, name, h, log) }); p != nil {
				err = p
			}
			if err != nil && ctx.Err() == nil {
				log.Error("kept the previous model", zap.Error(err))
			}
			debug.FreeOSMemory() // an idle server would keep both models' memory for minutes
		}
	})
	return func() { cancel(); running.Wait(); c.SetContext(outer) }
}

// reload tries the new model on an image before a request meets it.
func (f *serveFlags) reload(c *cobra.Command, name string, h *inferhttp.Handler, log *zap.Logger) error {
	model, err := f.load(c, name)
	if err != nil {
		return err
	}
	digest := zap.String("digest", model.Describe().Digest)
	if model.identity == f.identity {
		log.Info("the model is unchanged", digest)
		return nil
	}
	trial, err := model.Predict(c.Context(), &image.Gray{Pix: []byte{128}, Stride: 1, Rect: image.Rect(0, 0, 1, 1)})
	if err != nil {
		return err
	}
	if slices.ContainsFunc(trial.Scores, func(s float32) bool { return math.IsNaN(float64(s)) || math.IsInf(float64(s), 0) }) {
		return errors.New("the new model's scores are not finite: its weights are damaged, or its training has diverged")
	}
	h.Replace(model.Model)
	f.inUse, f.identity = model.outputs, model.identity
	log.Info("replaced the model", digest)
	return nil
}

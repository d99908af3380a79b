package modulecmd

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"runtime"

	"github.com/spf13/cobra"

	"convoy/checkpoint"
	"convoy/cmd/internal/cli"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/lists"
	"convoy/internal/prepare"
	"convoy/internal/system/bounded"
	"convoy/internal/system/failure"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
)

// computeCommand computes one training step of a converted folder, for a comparison with PyTorch.
//
// The folder's settings.json lists KEY=VALUE for the layers and the loss. Its batch.safetensors has "images", and
// one of "labels" (a class for each example), "marks" (rows of 0 and 1) and "numbers" (rows of targets). The command
// writes results.safetensors, with "loss" and the gradient of each tensor that is not frozen. Both are summed over
// the examples. If the batch has "evaluate", the results also have the "scores" of eval mode.
func computeCommand() *cobra.Command {
	return new(cli.Output).With(&cobra.Command{
		Use: "compute FOLDER", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			t, err := prepare.Opener{}.Network(c.Context(), args[0])
			if err != nil {
				return err
			}
			s, err := readStep(args[0], t)
			if err != nil {
				return err
			}
			out, err := os.Create(filepath.Join(args[0], "results.safetensors"))
			if err != nil {
				return err
			}
			return errors.Join(checkpoint.WriteWeights(out, s.compute(t.Params)), out.Close())
		},
	})
}

// A step is a batch, and a network with the job's loss.
type step struct {
	net       *nn.Net
	batch     nn.Batch
	targets   nn.Targets
	evaluates bool
}

func readStep(folder string, t *scoring.Network) (s step, err error) {
	f, err := readSettings(filepath.Join(folder, "settings.json"))
	if err != nil {
		return s, err
	}
	tensors, _, err := checkpoint.Tensors(filepath.Join(folder, "batch.safetensors"))
	if err != nil {
		return s, err
	}
	r := t.Recipe
	r.Loss, r.Criterion, r.LabelSmoothing, r.FocalGamma = f.Loss, f.Criterion, f.LabelSmoothing, f.FocalGamma
	s.batch.Images = tensors["images"].Float32s()
	examples := len(s.batch.Images) / t.Net.Input().Len()
	s.batch.Labels, s.batch.Cuts = make([]int32, examples), []int{0, examples}
	for i := range s.batch.Labels {
		s.batch.Labels[i] = int32(i) // the row of the example's marks or numbers
	}
	if labels, ok := tensors["labels"]; ok {
		s.batch.Labels = lists.Map(labels.Float32s(), func(label float32) int32 { return int32(label) })
	}
	if marks, ok := tensors["marks"]; ok {
		r.Data.Target, s.targets.Sets = job.TargetSeveral, setsOf(marks.Float32s(), examples)
	}
	if numbers, ok := tensors["numbers"]; ok {
		s.targets.Numbers = numbers.Float32s()
		// The folder's network has two classes for a single output, which a regression keeps as it is.
		r.Layers, r.Data.Target, r.Data.Classes = f.Layers, job.TargetNumbers, len(s.targets.Numbers)/examples
	}
	s.batch.Scale = models.LossScale(r.Criterion, examples, func(i int) int32 { return s.batch.Labels[i] })
	_, s.evaluates = tensors["evaluate"]
	s.net, err = models.ForRecipe(r)
	return s, failure.Usage(err)
}

func readSettings(path string) (f job.File, err error) {
	content, err := bounded.ReadFile(path, bounded.Large())
	if err != nil {
		return f, err
	}
	var settings []string
	if err := json.Unmarshal(content, &settings); err != nil {
		return f, err
	}
	f, err = job.ParseOverrides(settings...)
	return f, failure.Usage(err)
}

// setsOf returns the classes that each row of 0 and 1 marks.
func setsOf(marks []float32, examples int) [][]int32 {
	sets, classes := make([][]int32, examples), len(marks)/examples
	for i, mark := range marks {
		if mark != 0 {
			sets[i/classes] = append(sets[i/classes], int32(i%classes))
		}
	}
	return sets
}

func (s step) compute(params []float32) (results checkpoint.Weights) {
	pool := kernels.NewPool(runtime.GOMAXPROCS(0))
	defer pool.Close()
	add := func(name string, dims []int, values []float32) {
		results.Tensors = append(results.Tensors, checkpoint.NewNamed(name, dims, values))
	}
	if examples := len(s.batch.Labels); s.evaluates {
		scores := make([]float32, examples*s.net.Classes())
		s.net.NewInference(params, nn.Views{}).NewRun(pool).Scores(s.batch.Images, scores)
		add("scores", []int{examples, s.net.Classes()}, scores)
	}
	pass, grad := s.net.NewPass(pool), make([]float32, len(params))
	pass.SetTargets(s.targets)
	add("loss", []int{1}, []float32{float32(pass.Gradient(params, s.batch, grad).Loss)})
	for _, p := range s.net.Tensors() {
		if !p.Frozen {
			add(p.Name, p.Dims, grad[p.Offset:][:p.Len])
		}
	}
	return results
}

package traincmd

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/progress"
	"convoy/internal/evaluate/scoring"
	"convoy/train"
)

// parentLoop lets a parent process run the body of its own loop after each epoch.
type parentLoop struct {
	on bool
	// weights is the file to which each epoch's weights are exported, or "" if the parent needs none.
	weights string
}

// attach adds --epoch-loop and --epoch-weights to a command that has its RunE. Without a parent the flags do
// not exist.
func (l *parentLoop) attach(c *cobra.Command, m *monitoring) {
	if !cli.HasParent() {
		return
	}
	c.Flags().BoolVar(&l.on, "epoch-loop", false, "wait for the parent's decision after each epoch")
	c.Flags().StringVar(&l.weights, "epoch-weights", "", "file for the weights of each epoch")
	c.Flags().Lookup("epoch-loop").Hidden, c.Flags().Lookup("epoch-weights").Hidden = true, true
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		if l.on {
			c.SetContext(train.WithEpochBody(c.Context(), l.body(c, m)))
		}
		return run(c, args)
	}
}

// body returns the function that runs between the epochs. A live display would overwrite what the parent
// prints meanwhile, so each epoch gets its own.
func (l *parentLoop) body(c *cobra.Command, m *monitoring) train.EpochBody {
	if !progress.Redraws(c.ErrOrStderr()) {
		return l.ask
	}
	return func(ctx context.Context, end train.EpochEnd) (train.EpochDecision, error) {
		if end.Checkpoint == "" { // a new job has no display yet
			return l.ask(ctx, end)
		}
		m.replaceSteps(progress.None{})
		decision, err := l.ask(ctx, end)
		if err == nil && !decision.Stop {
			m.replaceSteps(progress.Patient(progress.New(c)))
		}
		return decision, err
	}
}

// ask exports the weights, sends the event "epoch", and waits for the parent's request with its decision as JSON.
func (l *parentLoop) ask(ctx context.Context, end train.EpochEnd) (decision train.EpochDecision, err error) {
	if l.weights != "" && end.Checkpoint != "" {
		if err := exportWeights(end.Checkpoint, l.weights); err != nil {
			return decision, fmt.Errorf("export the weights of epoch %d: %w", end.Epochs, err)
		}
	}
	cli.SendToParent("epoch", end)
	request, err := cli.ReadParentRequest(ctx)
	if err != nil {
		return decision, err
	}
	err = json.Unmarshal([]byte(strings.Join(request, "")), &decision)
	return decision, err
}

// exportWeights writes the weights as they are trained. The file is read once and at once, so it is not synced.
func exportWeights(checkpoint, to string) error {
	network, err := scoring.Open(checkpoint)
	if err != nil {
		return err
	}
	content, err := network.ExportAsTrained()
	if err != nil {
		return err
	}
	return os.WriteFile(to, content, 0o666)
}

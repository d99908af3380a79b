package compute

import (
	"convoy/data/core"
	"convoy/gradient"
	"convoy/job"
	"convoy/models"
	"convoy/nn"
)

// A stage is the network as it trains in a stage of the job, and the form of its gradients.
type stage struct {
	net  *nn.Net
	form *gradient.Form
}

// prepareStages builds the network and the augmentation of each of the job's stages.
func (c *Computer) prepareStages(whole *nn.Net, in job.Input) error {
	r := c.job.Recipe
	for _, s := range r.Stages {
		net, err := models.ForStage(whole, s)
		if err != nil {
			return err
		}
		c.stages, c.stage = append(c.stages, stage{net, r.Form(net.Layout())}), -1
		if a := s.Augmentation(r.Augment); c.feed.augmented[a] == nil {
			if c.feed.augmented[a], err = core.NewPreparation(c.feed.set.Manifest, in, a, r.Seed); err != nil {
				return err
			}
		}
	}
	return nil
}

// formAt returns the form of the gradient of step t.
func (c *Computer) formAt(t int) *gradient.Form {
	if c.stages == nil {
		return c.form
	}
	return c.stages[c.job.Recipe.StageAt(t).Index].form
}

// enter changes to the network of step t's stage, and drops the buffers and features that only
// earlier ones need.
func (c *Computer) enter(t int) {
	i := c.job.Recipe.StageAt(t).Index
	if i == c.stage {
		return
	}
	c.stage, c.form, c.pass = i, c.stages[i].form, c.stages[i].net.NewPass(c.feed.pool)
	c.replica = nil
	c.pass.AbandonWhen(c.done)
	c.pass.SetTargets(c.targets)
	c.pass.HoldFrozen()
	if s := c.feed.store; s != nil {
		s.empty(func(sh *shelf) bool { return sh.Last < i })
	}
	if c.limit > 0 {
		c.pass.LimitEvaluation(c.limit)
	}
}

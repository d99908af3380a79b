package compute

import (
	"convoy/gradient"
	"convoy/internal/data/core"
	"convoy/job"
	"convoy/models"
	"convoy/nn"
)

// A stageNetwork is the network of one training stage, with that stage's layers frozen, and the wire layout
// of its gradients.
type stageNetwork struct {
	net            *nn.Net
	gradientLayout *gradient.Form
}

// initStages builds the network and the augmentation pipeline for each training stage of the job.
func (c *Computer) initStages(fullNet *nn.Net, in job.Input) error {
	r := c.job.Recipe
	for _, s := range r.Stages {
		net, err := models.ForStage(fullNet, s)
		if err != nil {
			return err
		}
		c.stages, c.stageIndex = append(c.stages, stageNetwork{net, r.Form(net.Layout())}), -1
		if a := s.Augmentation(r.Augment); c.loader.preprocessingByAugmentation[a] == nil {
			if c.loader.preprocessingByAugmentation[a], err = core.NewPreparation(c.loader.dataset.Manifest, in, a, r.Seed); err != nil {
				return err
			}
		}
	}
	return nil
}

// gradientLayoutForStep returns the wire layout of the gradient of step t, which depends on the layers that the
// step's training stage freezes.
func (c *Computer) gradientLayoutForStep(t int) *gradient.Form {
	if c.stages == nil {
		return c.gradientLayout
	}
	return c.stages[c.job.Recipe.StageAt(t).Index].gradientLayout
}

// enterStageOfStep switches to the network of the training stage that contains step t. It frees the buffers and
// cached features that only earlier stages need.
func (c *Computer) enterStageOfStep(t int) {
	i := c.job.Recipe.StageAt(t).Index
	if i == c.stageIndex {
		return
	}
	c.stageIndex, c.gradientLayout, c.networkPass = i, c.stages[i].gradientLayout, c.stages[i].net.NewPass(c.loader.pool)
	c.localSGDReplica = nil
	c.networkPass.AbandonWhen(c.cancelCh)
	c.networkPass.SetTargets(c.lossTargets)
	c.networkPass.HoldFrozen()
	if rc := c.loader.featureCache; rc != nil {
		rc.clearTables(func(table *featureTable) bool { return table.Last < i })
	}
	if c.maxEvalExamples > 0 {
		c.networkPass.LimitEvaluation(c.maxEvalExamples)
	}
}

package job

import (
	"cmp"

	"convoy/internal/jobfacts"
)

// This file has the rules that replace the model auto. Package internal/prepare/auto compares the candidates, and the
// winner reaches the resolver as a fact. Until then the job gets no defaults of training.

// awaitsChoice reports whether the job's network has yet to be chosen.
func (f File) awaitsChoice() bool { return f.Model == jobfacts.AutoModel }

func (f File) checkAuto() error {
	if f.isRecord() {
		return f.Errorf("model.name", "model auto chooses the keys that a job leaves out, but a run's job file gives them all: start a new job with `coordinator train FOLDER` or `coordinator job submit FOLDER`, or name a network and set `pretrained: false`")
	}
	return nil
}

func hasAutoAndWeights(f *draft) bool {
	return f.awaitsChoice() && f.Weights.From != "" && !f.isRecord()
}

// leaveModelToWeights makes the job one that names no model, such as an update of an earlier run.
func (f *draft) leaveModelToWeights() { f.replaceAuto("") }

func hasAutoWithoutWeights(f *draft) bool {
	return f.awaitsChoice() && f.Gives("model.pretrained") && !f.Pretrained && !f.isRecord()
}

// leaveModelToEffort makes the job one whose effort chooses a network from scratch.
func (f *draft) leaveModelToEffort() {
	f.replaceAuto("")
	f.claim(OriginData, "effort")
	f.Effort = cmp.Or(f.Effort, 1)
}

func (f *draft) replaceAuto(model string) {
	f.origin = f.origin.without("model", "model.name")
	f.setModel(model, nil)
}

func asksForChoice(f *draft) bool {
	return f.awaitsChoice() && (f.facts.Choice != nil || f.facts.Pending&jobfacts.NeedChoice != 0)
}

// takeChoice gives the job the winner's model, weights and input size. The job's own effort was the budget of
// the comparison, and the winner's effort takes its place.
func (f *draft) takeChoice() {
	winner := f.facts.Choice
	f.replaceAuto(winner.Model)
	f.Effort = winner.Effort
	if winner.Model == "" { // the effort chooses the network and its input
		return
	}
	f.claim(OriginAuto, "model.name")
	f.Pretrained = true
	if f.claim(OriginAuto, "input.resize") {
		f.Input.Height, f.Input.Width = winner.Side, winner.Side
	}
}

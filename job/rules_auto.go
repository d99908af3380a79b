package job

import (
	"slices"

	"convoy/internal/jobfacts"
)

// This file has the rules that replace the model auto. Package internal/prepare/auto compares the candidates, and the
// winner reaches the resolver as a fact. Until then the job gets no defaults of training.

// awaitsChoice reports whether the job's network has yet to be chosen.
func (f File) awaitsChoice() bool { return f.Model == jobfacts.AutoModel }

// NetworkKeys are the keys with which a job names its network. model is the short form of model.name.
var NetworkKeys = []string{"model", "model.name", "model.layers", "model.weights"}

// NamesNetwork reports whether the file of a job or a sweep gives one of NetworkKeys, or cannot be read.
func NamesNetwork(file []byte) bool {
	file, _ = cutChanges(file)
	body, err := parseSource(file, "")
	if err != nil || body == nil {
		return err != nil
	}
	f, varied := unread(""), []parameter(nil)
	if section, base, err := splitSweep(body, ""); err == nil {
		f, varied = base, section.parameters
	} else if f.read("", body, body) != nil {
		return true
	}
	return slices.ContainsFunc(NetworkKeys, func(key string) bool {
		isVaried := slices.ContainsFunc(varied, func(p parameter) bool { return p.path == key })
		return isVaried || key != "model" && f.Gives(key) // the group also has keys such as model.freeze
	})
}

func (f File) checkAuto() error {
	if f.isRecord() {
		return f.Errorf("model.name", "model auto chooses the keys that a job leaves out, but a run's job file gives them all: start a new job with `coordinator train FOLDER`")
	}
	return nil
}

func hasAutoAndWeights(f *draft) bool {
	return f.awaitsChoice() && f.Weights.From != "" && !f.isRecord()
}

// leaveModelToWeights makes the job one that names no model, such as an update of an earlier run.
func (f *draft) leaveModelToWeights() { f.replaceAuto("") }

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

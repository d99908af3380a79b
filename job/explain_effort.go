package job

import (
	"fmt"
	"maps"

	"convoy/digest"
	"convoy/internal/notice"
)

// idleEffort returns a note if the job's effort gives the same model as the next lower one, or as no effort.
// It finds that out by resolving the job with both, so it needs to know no rule.
func (f File) idleEffort() notice.Notice {
	if !f.hasEffort() || f.origin.typed == nil || f.Facts().Choice != nil { // auto's effort also sets the input size
		return notice.Notice{}
	}
	facts := f.Facts()
	facts.Plan = nil // each effort would get its own
	own, lowest := f.recipeWithEffort(f.Effort, facts), f.Effort
	for lowest > 0 && f.recipeWithEffort(lowest-1, facts) == own {
		lowest--
	}
	if lowest == f.Effort || f.Effort == 1 && f.choosesNetwork() { // the fast network has no lower effort
		return notice.Notice{}
	}
	if f.recipeWithEffort(f.Effort, f.Facts()) != f.Recipe(facts.data()).Hash() { // a program has changed the job after Parse
		return notice.Notice{}
	}
	other := fmt.Sprint("effort ", lowest)
	if lowest == 0 {
		other = "no effort"
	}
	note := notice.Notef("idle_effort", "effort %d changes nothing here: the model is the same as with %s", f.Effort, other)
	for higher := f.Effort + 1; higher <= MaxEffort; higher++ {
		if f.recipeWithEffort(higher, facts) != own {
			return note.Advise("`--effort %d` gives another one", higher)
		}
	}
	if f.headOnly() {
		note.Text += ", because the backbone is frozen and only the head trains"
		return note.Advise("to train more of the network, add `--freeze none`")
	}
	note.Text += ", because the job sets the keys in which they differ"
	return note.Advise("leave out keys such as epochs, so that the effort can choose them")
}

// recipeWithEffort returns the hash of the recipe that the job would have with another effort.
func (f File) recipeWithEffort(effort int, facts Facts) digest.Sum {
	typed := *f.origin.typed
	typed.Effort = effort
	// A job without an effort inherits more of an earlier run than was tried. Such settings can usually be trained.
	trainable := map[string]bool{}
	for _, k := range keys {
		trainable[k.path] = true
	}
	maps.Copy(trainable, facts.Trainable)
	facts.Trainable = trainable
	other, _, _ := Resolve(typed.withoutFacts(), facts) // the effort causes no error
	return other.Recipe(facts.data()).Hash()
}

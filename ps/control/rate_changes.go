package control

import (
	"convoy/api"
	"convoy/job"
)

// changeRates applies a JobRatesChange entry, which gives a paused job a recipe
// with other learning rates for its remaining steps. The entry is ignored unless
// both recipes determine the same state at the job's committed step. So the
// job's ledger and checkpoints stay valid, and the new recipe alone determines
// the model.
func (c *FSM) changeRates(e *api.JobRatesChange) {
	r := c.jobs.cloneForUpdate(e.Job)
	if r.GetPhase() != api.Phase_PHASE_PAUSED || r.Turn != e.Turn {
		return
	}
	recipe, file := e.Recipe, e.JobFile
	if e.RecipeSplice != nil {
		recipe, file = e.RecipeSplice.Apply(r.Submit.Recipe), e.JobFileSplice.Apply(r.Submit.JobFile)
	}
	before, errBefore := job.ParseRecipe(r.Submit.Recipe)
	after, errAfter := job.ParseRecipe(recipe)
	if errBefore != nil || errAfter != nil {
		return
	}
	if step := int(r.Committed); before.HashAt(step) != after.HashAt(step) || before.StopAfter != after.StopAfter {
		return
	}
	r.Submit.Recipe, r.Submit.JobFile = recipe, file
	// Do not list the record in the entry's Change. The replica would otherwise
	// log the job's pause a second time.
	c.jobs.updateIndexes(r)
}

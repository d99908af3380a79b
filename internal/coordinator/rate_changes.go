package coordinator

import (
	"bytes"
	"context"
	"fmt"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/digest"
	"convoy/job"
)

// ChangeRates gives a paused job other changes of its learning rate (schedule.changes). They must agree
// with the job's own for all steps that it has taken. Only local training calls it, on its own
// coordinator, so the gRPC API has no such method.
func (s *Server) ChangeRates(ctx context.Context, jobID string, changes []job.RateChange) error {
	fsm := s.replica.FSM()
	record := fsm.Job(jobID)
	if record == nil {
		return fmt.Errorf("change the rates of job %s: there is no such job", jobID)
	}
	recipe, err := fsm.Recipe(record)
	if err != nil {
		return err
	}
	file, err := job.Parse(record.Submit.JobFile, "the job's file")
	if err != nil {
		return err
	}
	recipe.Schedule.Changes, file.Schedule.Changes = changes, changes
	canonical := recipe.Canonical()
	change := &api.JobRatesChange{
		Job: jobID, Turn: record.Turn,
		RecipeSplice: api.NewSplice(record.Submit.Recipe, canonical), JobFileSplice: api.NewSplice(record.Submit.JobFile, file.YAML()),
	}
	if err := s.propose(ctx, &api.Entry{Body: &api.Entry_JobRatesChange{JobRatesChange: change}}); err != nil {
		return err
	}
	if !bytes.Equal(fsm.Job(jobID).GetSubmit().GetRecipe(), canonical) {
		return fmt.Errorf("change the rates of job %s: it is not paused, or has already trained with other rates", jobID)
	}
	s.log.Info("job rates changed", zap.String("job", jobID), zap.Uint64("step", record.Committed), zap.Stringer("recipe_hash", digest.Of(canonical)))
	return nil
}

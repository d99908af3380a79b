package runs

import (
	"convoy/client"
	"convoy/internal/data/core"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/audience"
)

// Sources returns the places of a run's images and labels, for audience.For. A nil run has none.
func Sources(run Run) []string {
	if run == nil {
		return nil
	}
	if _, inCluster := run.Reader().(*client.Client); !inCluster {
		return rundir.DataAround(run.ID())
	}
	recipe, _ := recipeOf(run) // an unknown set is private
	if name := recipe.Data.Name; core.Builtin(name) || name == core.DigitsWithVal || name == core.DigitsInFolds {
		return nil
	}
	return []string{audience.Unknown}
}

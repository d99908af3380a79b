package optim

import (
	"fmt"

	"convoy/gradient"
	"convoy/internal/job/plateau"
	"convoy/internal/lists"
	"convoy/job"
	"convoy/kernels"
)

// paramGroupRule marks an update rule whose hyperparameters vary by parameter
// group, as in PyTorch's param_groups, whose momentum follows a schedule, whose
// rate falls on plateaus, or whose gradients have low-rank sketches. The
// embedded Rule, the job's base optimizer, defines the optimizer state. In each
// step, the Optimizer derives a separate rule for each parameter group from the
// job's recipe.
type paramGroupRule struct {
	Rule
	recipe *job.Recipe
}

// Slots returns the names of the optimizer's state vectors. With low-rank
// gradients they hold other values, so their names include the rank. A job then
// inherits them only from a job of the same rank.
func (r paramGroupRule) Slots() []string {
	if r.recipe.LowRank == 0 {
		return r.Rule.Slots()
	}
	return lists.Map(r.Rule.Slots(), func(name string) string { return fmt.Sprintf("%s_rank%d", name, r.recipe.LowRank) })
}

// recipeRuleWithoutEMA returns the update rule that applies a job's gradients,
// including its parameter groups and momentum schedule, but without the
// exponential moving average (EMA) of the parameters.
func recipeRuleWithoutEMA(r job.Recipe) Rule {
	rule := ruleWithoutEMA(r.Optimizer)
	plainSchedule := len(r.Schedule.Momentum) == 0 && r.Schedule.Type != job.SchedulePlateau
	if len(r.ParameterGroups) == 0 && plainSchedule && r.LowRank == 0 {
		return rule
	}
	return paramGroupRule{rule, &r}
}

// paramGroups holds the update rule and hyperparameters of each parameter group
// for the current optimizer step.
type paramGroups struct {
	// recipe is the job configuration that defines the parameter groups. It is
	// nil unless the job's rule is a paramGroupRule.
	recipe *job.Recipe
	// groupIndexByTensor holds each tensor's index in the recipe's
	// ParameterGroups, or −1 for a tensor that is in no parameter group.
	groupIndexByTensor []int
	// updateByGroup[0] is the update rule for tensors that are in no parameter
	// group, and updateByGroup[1+i] is the rule for parameter group i.
	updateByGroup []paramGroupUpdate
}

// A paramGroupUpdate is one parameter group's update rule in the current step,
// with the step's hyperparameters for each tensor role (weight, bias or scale).
type paramGroupUpdate struct {
	rule                        Rule
	hyperparametersByTensorRole [gradient.Statistic]kernels.Scalars
	// sketchMomentum is the decay of the momentum of the group's sketched matrices.
	sketchMomentum float32
}

func newParamGroups(r Rule) paramGroups {
	if a, ok := r.(emaRule); ok {
		r = a.Rule
	}
	g, _ := r.(paramGroupRule)
	return paramGroups{recipe: g.recipe}
}

// prepareStep computes the update rule and hyperparameters of every parameter
// group for one optimizer step.
func (g *paramGroups) prepareStep(r Rule, s *State, step Step) {
	g.updateByGroup = g.updateByGroup[:0]
	if g.recipe == nil {
		g.appendUpdateForRule(r, step)
		return
	}
	if g.groupIndexByTensor == nil {
		// GroupsOf fails if a parameter group names an unknown tensor. The
		// error is ignored here, because models.ForRecipe reports it.
		g.groupIndexByTensor, _ = g.recipe.GroupsOf(s.Layout)
	}
	g.appendUpdateForGroup(job.ParameterGroup{}, s, step)
	for _, group := range g.recipe.GroupsAt(step.Before) {
		g.appendUpdateForGroup(group, s, step)
	}
}

func (g *paramGroups) appendUpdateForGroup(group job.ParameterGroup, s *State, step Step) {
	o := g.recipe.OptimizerAt(group, step.Before, step.LR)
	if s.Plateau != nil {
		o.LR = plateau.StateIn(s.Plateau).Rate(g.recipe, group, step.LR)
	}
	step.LR = o.LR
	g.appendUpdateForRule(ruleWithoutEMA(o), step)
	g.updateByGroup[len(g.updateByGroup)-1].sketchMomentum = sketchMomentum(o)
}

func (g *paramGroups) appendUpdateForRule(r Rule, step Step) {
	u := paramGroupUpdate{rule: r}
	for role := range u.hyperparametersByTensorRole {
		u.hyperparametersByTensorRole[role] = r.At(step, gradient.Role(role))
	}
	g.updateByGroup = append(g.updateByGroup, u)
}

// updateForTensor returns the update rule and hyperparameters of the parameter
// group that contains tensor i.
func (g *paramGroups) updateForTensor(i int) *paramGroupUpdate {
	if g.recipe == nil {
		return &g.updateByGroup[0]
	}
	return &g.updateByGroup[1+g.groupIndexByTensor[i]]
}

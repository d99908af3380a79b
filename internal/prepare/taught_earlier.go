package prepare

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"convoy/data"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/job"
)

// A student passes on what its teacher has seen: to a run that starts from its weights, and to its own students.

// teacherOfRun returns the lineage of the teacher of a run, whose recipe is r. near is as in earlierSet. A
// damaged list counts as a missing one, because it decides only a caution.
func (o Opener) teacherOfRun(ctx context.Context, run runs.Run, near string, r job.Recipe, ancestors int) (*lineage, error) {
	if l, _ := storedLineage(near, r.Teacher.Stored()); l != nil {
		return l, nil
	}
	status, _ := run.Status(ctx) // a single file has no job file
	if f, err := job.Parse([]byte(status.GetJobFile()), run.ID()); err == nil && f.Teacher.From != "" {
		return o.trace(ctx, f.Teacher.From, ancestors)
	}
	return &lineage{Lost: true}, nil
}

// addTeacher adds a teacher and its own teachers to l, each once.
func (l *lineage) addTeacher(teacher *lineage) {
	all := append(teacher.Teachers, teacher)
	teacher.Teachers = nil
	for _, t := range all {
		if !slices.ContainsFunc(l.Teachers, func(known *lineage) bool { return known.Origin == t.Origin && known.Lost == t.Lost }) {
			l.Teachers = append(l.Teachers, t)
		}
	}
}

// readTeachers reads the sets of some teachers, and returns what they have seen together.
func (o Opener) readTeachers(ctx context.Context, teachers []*lineage) (*lineage, error) {
	all := &lineage{}
	for _, t := range teachers {
		if err := o.readSets(ctx, t); err != nil {
			return nil, err
		}
		all.Images, all.Groups, all.Lost = slices.Concat(all.Images, t.Images), all.Groups.With(t.Groups), all.Lost || t.Lost
	}
	return all, nil
}

// countEarlierTeachers adds the leaks through the teachers of the job's weights and of its teacher to those of
// a set. The result replaces set.
func (o Opener) countEarlierTeachers(ctx context.Context, set *data.Set, l lineages) (*data.Set, error) {
	earlier := slices.Concat(cmp.Or(l.weights, &lineage{}).Teachers, cmp.Or(l.teacher, &lineage{}).Teachers)
	if earlier == nil || generated(set.Manifest.Name) {
		return set, nil
	}
	defer o.endProgress()
	teachers, err := o.readTeachers(ctx, earlier)
	counted := set
	if err == nil {
		teachers.Images = slices.Concat(teachers.Images, cmp.Or(l.teacher, &lineage{}).Images)
		teachers.Groups = teachers.Groups.With(cmp.Or(l.teacher, &lineage{}).Groups)
		counted, err = o.countTaught(ctx, set, teachers)
	}
	if err != nil {
		return nil, cmp.Or(ctx.Err(), failure.Usage(errors.Join(err, set.Close())))
	}
	counted.Leaks.Folds.Taught = max(counted.Leaks.Folds.Taught, set.Leaks.Folds.Taught)
	counted.Leaks.TeacherUntraced = counted.Leaks.TeacherUntraced || set.Leaks.TeacherUntraced
	return counted, nil
}

package job

import (
	"reflect"
	"slices"
	"sync"
)

// A recipeRule says how a key enters the recipe. By default its field is copied to the field of
// Recipe that has the same name. If there is none, the key is not part of the recipe.
type recipeRule struct {
	target   func(*Recipe) any        // see as
	omitted  string                   // see omits
	complete func(r *Recipe, f *File) // see completedBy
}

// as names the key's field in Recipe, if it has another name than in File.
func (k key) as(field func(*Recipe) any) key {
	k.target = field
	return k
}

// omits names the value for which a recipe has a zero, so that naming a default does not change the hash.
func (k key) omits(value string) key {
	k.omitted = value
	return k
}

// completedBy names a function that changes the recipe after all fields have been copied.
func (k key) completedBy(complete func(r *Recipe, f *File)) key {
	k.complete = complete
	return k
}

// Recipe returns the arithmetic part of f, for the data set d that f names.
// Factors depend on the network: see Recipe.WithFactors.
func (f File) Recipe(d Data) Recipe {
	r := Recipe{ArithmeticVersion: ArithmeticVersion}
	from, to := reflect.ValueOf(&f).Elem(), reflect.ValueOf(&r).Elem()
	for _, l := range links() {
		if l.omitted == "" || l.omitted != textOf(l.get(&f)) {
			to.FieldByIndex(l.inRecipe).Set(from.FieldByIndex(l.inFile))
		}
	}
	r.Data = d // what was read replaces what the file asked for
	for _, l := range links() {
		if l.complete != nil {
			l.complete(&r, &f)
		}
	}
	return r
}

// FileOf returns a job file that gives the recipe r. Settings that a recipe
// does not contain have their defaults: the data's folder, workers,
// checkpoints, audit. A job file has no key for Factors.
func FileOf(r Recipe) File {
	f := Default()
	from, to := reflect.ValueOf(&r).Elem(), reflect.ValueOf(&f).Elem()
	for _, l := range links() {
		if value := from.FieldByIndex(l.inRecipe); l.omitted == "" || !value.IsZero() {
			to.FieldByIndex(l.inFile).Set(value)
		}
	}
	f.Name = f.Model
	return f
}

// A link joins a field of File to its field in Recipe.
type link struct {
	*key
	inFile, inRecipe []int // as for reflect.Value.FieldByIndex
}

var links = sync.OnceValue(func() (all []link) {
	f, r := unread(""), new(Recipe)
	for _, k := range byGroup() {
		for _, field := range k.fields(&f) {
			inFile := namesTo(reflect.ValueOf(&f), field)
			inRecipe := inFile
			if k.target != nil {
				inRecipe = namesTo(reflect.ValueOf(r), k.target(r))
			}
			if index := indexOf[Recipe](inRecipe); index != nil {
				all = append(all, link{k, indexOf[File](inFile), index})
			}
		}
	}
	return all
})

// namesTo returns the names that lead from a struct to one of its fields, such as Input and Pad, or
// nil if the field lies elsewhere. Both arguments are pointers.
func namesTo(whole reflect.Value, field any) []string {
	if whole.Elem().Kind() != reflect.Struct {
		return nil
	}
	for part, value := range whole.Elem().Fields() {
		if value.Addr().Equal(reflect.ValueOf(field)) {
			return []string{part.Name}
		}
		if names := namesTo(value.Addr(), field); names != nil {
			return slices.Insert(names, 0, part.Name)
		}
	}
	return nil
}

// indexOf returns the index of the field of T to which names lead, or nil if there is none.
func indexOf[T any](names []string) (index []int) {
	t := reflect.TypeFor[T]()
	for _, name := range names {
		field, ok := t.FieldByName(name)
		if !ok {
			return nil
		}
		index, t = append(index, field.Index...), field.Type
	}
	return index
}

package protocol

import (
	"reflect"
	"testing"
)

// componentsOf adds to found, by name, the struct types of this package that owner holds by value.
func componentsOf(owner reflect.Type, found map[string]reflect.Type) map[string]reflect.Type {
	for field := range owner.Fields() {
		if t := field.Type; t.Kind() == reflect.Struct && t.PkgPath() == owner.PkgPath() {
			found[t.Name()] = t
			componentsOf(t, found)
		}
	}
	return found
}

// mayPointTo reports whether a field of a component can hold a pointer to the target, directly or in an
// interface. The fields of the component's own parts count too.
func mayPointTo(component, target reflect.Type) bool {
	pointer := reflect.PointerTo(target)
	for field := range component.Fields() {
		t := field.Type
		isOwnPart := t.Kind() == reflect.Struct && t.PkgPath() == component.PkgPath()
		if pointer.AssignableTo(t) || isOwnPart && mayPointTo(t, target) {
			return true
		}
	}
	return false
}

// Each component of the leader must be readable without its owner, and without a sibling that uses it.
func TestLeaderComponentsHaveNoCycles(t *testing.T) {
	components := componentsOf(reflect.TypeFor[leader](), map[string]reflect.Type{"stepResults": reflect.TypeFor[stepResults]()})
	if !mayPointTo(components["scheduler"], components["livenessTracker"]) {
		t.Fatal("the test does not see the scheduler's use of the failure detector")
	}
	for name, component := range components {
		for _, owner := range []reflect.Type{reflect.TypeFor[leader](), reflect.TypeFor[Machine]()} {
			if mayPointTo(component, owner) {
				t.Errorf("%s can point to the %s: pass it what it needs as an argument", name, owner.Name())
			}
		}
		for otherName, other := range components {
			if name < otherName && mayPointTo(component, other) && mayPointTo(other, component) {
				t.Errorf("%s and %s can point to each other", name, otherName)
			}
		}
	}
}

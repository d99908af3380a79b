// These tests cover lists, and the small packages in system and test.
// They use only exported names, so they share one test program, which saves linking one for each.
package internal_test

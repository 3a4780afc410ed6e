#pragma once

// A mutant is a deliberate bug that a test switches on, to prove that the other tests detect it.
//
// Each module lists its mutants in an enumeration, with a variable that selects one. The variable
// is kNone in a node: no flag, setting or request reaches it, and tools/tidy lets only tests name
// it. The tests therefore run the same object code that ships, and no source is compiled twice.

#define COT_MUTANT_IS(selector, mutant) (__builtin_expect((selector) == (mutant), 0) != 0)

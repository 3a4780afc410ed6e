// Package participant is what a service does that takes part in Coterie's sagas: each step once,
// whatever comes twice, late or in the wrong order.
//
//	participant.Prepare(ctx, db)
//
//	func(w http.ResponseWriter, r *http.Request) {
//		status, body, err := participant.Answer(r.Context(), db, r.Header, participant.Step{Do: reserve, Undo: release})
//		if err != nil {
//			status = http.StatusInternalServerError
//		}
//		w.WriteHeader(status)
//		w.Write(body)
//	}
//
// Any database will do that knows ON CONFLICT and parameters such as $1: PostgreSQL, SQLite, Coterie.
package participant

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"strings"
)

// Refused says that a step cannot be done, now or later: the saga is undone. People are shown its text.
type Refused string

func (r Refused) Error() string { return string(r) }

// Step changes the service's own database by the transaction that it gets, and nothing else: what is
// remembered of the step is committed with its changes, or neither is.
type Step struct {
	Do   func(*sql.Tx) (any, error) // answers what later steps may use, or Refused
	Undo func(*sql.Tx) error        // nil: there is nothing to undo
}

// Prepare makes the table in which steps are remembered, unless it is there.
func Prepare(ctx context.Context, db *sql.DB) error {
	_, err := db.ExecContext(ctx, `CREATE TABLE IF NOT EXISTS coterie_steps (
		step TEXT PRIMARY KEY, state TEXT NOT NULL, epoch INTEGER NOT NULL, answer TEXT NOT NULL)`)
	return err
}

// Answer does or undoes the step that the headers name, and tells the status and the body to send.
// After an error it may have happened: the saga asks again.
func Answer(ctx context.Context, db *sql.DB, header http.Header, step Step) (int, []byte, error) {
	name, direction := nameOf(header)
	if name == "" {
		return http.StatusBadRequest, []byte(why("no Idempotency-Key of a saga")), nil
	}
	epoch, _ := strconv.ParseInt(header.Get("Coterie-Epoch"), 10, 64)
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return 0, nil, err
	}
	defer tx.Rollback()
	// Writing first has requests for the same step wait for each other.
	var state, text string
	var newest int64
	err = tx.QueryRow(`INSERT INTO coterie_steps (step, state, epoch, answer) VALUES ($1, 'new', 0, '')
		ON CONFLICT (step) DO UPDATE SET step = excluded.step RETURNING state, epoch, answer`, name).Scan(&state, &newest, &text)
	switch {
	case err != nil:
	case epoch < newest:
		return http.StatusPreconditionFailed, []byte(why("another node coordinates the saga by now")), nil
	case direction == "undo":
		if state == "done" && step.Undo != nil {
			err = step.Undo(tx)
		}
		state, text = "undone", "" // also what never came: it may still be on its way
	case state == "new":
		state, text, err = do(tx, step)
	}
	if err == nil {
		_, err = tx.Exec("UPDATE coterie_steps SET state = $1, epoch = $2, answer = $3 WHERE step = $4", state, epoch, text, name)
	}
	if err == nil {
		err = tx.Commit()
	}
	switch {
	case err != nil:
		return 0, nil, err
	case direction == "undo":
		return http.StatusOK, []byte("{}"), nil
	case state == "done":
		return http.StatusOK, []byte(text), nil
	case state == "undone":
		text = why("it was undone before it came")
	}
	return http.StatusConflict, []byte(text), nil
}

// Happened answers a saga's probe: 200 and what the step answered, if it was done; else 404.
func Happened(ctx context.Context, db *sql.DB, header http.Header) (int, []byte, error) {
	name, _ := nameOf(header)
	var text string
	err := db.QueryRowContext(ctx, "SELECT answer FROM coterie_steps WHERE step = $1 AND state = 'done'", name).Scan(&text)
	if errors.Is(err, sql.ErrNoRows) {
		return http.StatusNotFound, []byte("{}"), nil
	}
	return http.StatusOK, []byte(text), err
}

func do(tx *sql.Tx, step Step) (state, text string, err error) {
	if _, err = tx.Exec("SAVEPOINT coterie_step"); err != nil {
		return
	}
	output, err := step.Do(tx)
	var refused Refused
	if errors.As(err, &refused) {
		_, err = tx.Exec("ROLLBACK TO SAVEPOINT coterie_step")
		return "refused", why(string(refused)), err
	}
	if err != nil {
		return
	}
	encoded, err := json.Marshal(output)
	return "done", string(encoded), err
}

// nameOf answers "bank/17/pay" and "do"; nothing if the request is of no saga.
func nameOf(header http.Header) (name, direction string) {
	key := strings.Trim(header.Get("Idempotency-Key"), `"`)
	for _, direction := range []string{"do", "undo"} {
		if name, found := strings.CutSuffix(key, "/"+direction); found {
			return name, direction
		}
	}
	return "", ""
}

func why(text string) string {
	encoded, _ := json.Marshal(map[string]string{"error": text})
	return string(encoded)
}

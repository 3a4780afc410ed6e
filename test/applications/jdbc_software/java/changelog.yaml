databaseChangeLog:
  - changeSet:
      id: tables
      author: test
      changes:
        - createTable:
            tableName: team
            remarks: who plays
            columns:
              - column: {name: id, type: bigint, autoIncrement: true, constraints: {primaryKey: true}}
              - column: {name: name, type: varchar(50), constraints: {nullable: false, unique: true}}
        - createTable:
            tableName: player
            columns:
              - column: {name: id, type: uuid, constraints: {primaryKey: true}}
              - column: {name: team_id, type: bigint}
              - column: {name: joined, type: timestamp, defaultValueComputed: now()}
        - addForeignKeyConstraint: {constraintName: player_team, baseTableName: player, baseColumnNames: team_id,
                                    referencedTableName: team, referencedColumnNames: id, onDelete: CASCADE}
        - createIndex: {indexName: player_joined, tableName: player, columns: [column: {name: joined}]}
        - createSequence: {sequenceName: shirt, startValue: 7}
  - changeSet:
      id: rows
      author: test
      preConditions:
        - tableExists: {tableName: team}
        - columnExists: {tableName: team, columnName: name}
        - primaryKeyExists: {tableName: team}
        - foreignKeyConstraintExists: {foreignKeyTableName: player, foreignKeyName: player_team}
        - indexExists: {tableName: player, indexName: player_joined}
        - sequenceExists: {sequenceName: shirt}
      changes:
        - insert: {tableName: team, columns: [column: {name: name, value: Reds}]}
  - changeSet:
      id: later
      author: test
      changes:
        - addColumn: {tableName: team, columns: [column: {name: points, type: int, defaultValueNumeric: 3}]}
        - createView: {viewName: leaders, selectQuery: SELECT name FROM team WHERE points > 0}

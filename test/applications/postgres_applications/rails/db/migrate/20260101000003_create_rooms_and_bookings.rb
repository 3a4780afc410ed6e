class CreateRoomsAndBookings < ActiveRecord::Migration[6.1]
  def change
    create_table :rooms do |t|
      t.integer :number, null: false
      t.string :state, null: false, default: "clean"
      t.integer :floor, limit: 2, default: -1
      t.boolean :open, null: false, default: true
      t.ltree :place
      t.money :price, default: "99.50"
      t.decimal :area, precision: 6, scale: 2, default: "12.5"
      t.float :rating, default: 0.5
      t.bit :features, limit: 4, default: "0001"
      t.bit_varying :keys, limit: 8
      t.int4range :occupancy, default: 1...3
      t.numrange :temperature
      t.interval :cleaning_time
      t.binary :photo
      t.text :description
      t.tsvector :words
      t.check_constraint "number > 0", name: "positive_number"
      t.index :number, unique: true
      t.index %i[floor rating], order: { rating: "DESC NULLS LAST" }
      t.index :words, using: :gin
      t.index :place, using: :gist
    end

    create_table :bookings do |t|
      t.references :guest, type: :uuid, null: false, foreign_key: { on_delete: :cascade }
      t.references :room, null: false, foreign_key: true
      t.daterange :nights, null: false
      t.tsrange :arrival
      t.tstzrange :held
      t.int8range :tickets
      t.uuid :token, null: false, default: -> { "gen_random_uuid()" }
      t.datetime :booked_at, precision: 3, default: -> { "CURRENT_TIMESTAMP" }
      t.integer :lock_version, null: false, default: 0
      t.index %i[room_id nights], using: :gist
      t.index :token, using: :hash
      t.index :booked_at, using: :brin
    end
  end
end

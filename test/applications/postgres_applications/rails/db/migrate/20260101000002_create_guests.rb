class CreateGuests < ActiveRecord::Migration[6.1]
  def change
    create_table :guests, id: :uuid, comment: "People who book rooms" do |t|
      t.citext :email, null: false, index: { unique: true }
      t.string :name, null: false, limit: 80, collation: "de-x-icu", index: true
      t.text :nickname, collation: "C", comment: "Shown to other guests"
      t.inet :last_address
      t.cidr :network, default: "10.0.0.0/8"
      t.macaddr :device
      t.hstore :preferences, null: false, default: {}
      t.jsonb :profile, null: false, default: { "vip" => false }
      t.json :raw
      t.string :languages, array: true, null: false, default: []
      t.integer :lucky_numbers, array: true, default: [7, 13]
      t.datetime :left_at
      t.timestamps
    end
    add_index :guests, :preferences, using: :gin
    add_index :guests, :profile, using: :gin, opclass: :jsonb_path_ops
    add_index :guests, :languages, using: :gin
    add_index :guests, :nickname, using: :gin, opclass: :gin_trgm_ops
    add_index :guests, "lower(nickname)", unique: true, name: "index_guests_on_lower_nickname"
    add_index :guests, :last_address, where: "left_at IS NULL", comment: "Guests who are here"
  end
end

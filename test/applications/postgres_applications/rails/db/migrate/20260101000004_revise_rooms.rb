class ReviseRooms < ActiveRecord::Migration[6.1]
  disable_ddl_transaction!

  def change
    add_column :rooms, :view, :string, default: "garden", null: false
    rename_column :rooms, :open, :bookable
    change_column_default :rooms, :state, from: "clean", to: "ready"
    add_index :rooms, :view, algorithm: :concurrently, opclass: :varchar_pattern_ops
    reversible do |direction|
      direction.up { change_column :rooms, :description, :text, collation: "en-x-icu" }
    end
  end
end

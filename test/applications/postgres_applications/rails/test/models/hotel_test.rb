require "test_helper"

class HotelTest < ActiveSupport::TestCase
  test "fixtures and defaults come back with their types" do
    guest = guests(:zora)
    assert_equal IPAddr.new("192.168.1.20"), guest.last_address
    assert_equal IPAddr.new("10.0.0.0/8"), guest.network
    assert_equal({ "pillow" => "soft", "floor" => "high" }, guest.preferences)
    assert_equal [%w[en cs], [7, 13], "08:00:2b:01:02:03"], [guest.languages, guest.lucky_numbers, guest.device]
    room = rooms(:attic)
    assert_equal [BigDecimal("120.25"), "1010", "101", 45.minutes], [room.price, room.features, room.keys, room.cleaning_time]
    assert_equal [1...5, BigDecimal("18.5")..BigDecimal("22")], [room.occupancy, room.temperature]
    assert_equal [1...3, -1, "ready", BigDecimal("99.5")], Room.new.then { |r| [r.occupancy, r.floor, r.state, r.price] }
  end

  test "values that Rails writes are read back" do
    held = Time.utc(2026, 1, 1)...Time.utc(2026, 1, 2)
    booking = Booking.create!(guest: guests(:anna), room: rooms(:cellar), nights: Date.new(2026, 5, 1)..Date.new(2026, 5, 3),
                              held: held, tickets: 5..Float::INFINITY).reload
    assert_equal [Date.new(2026, 5, 1)...Date.new(2026, 5, 4), held], [booking.nights, booking.held]
    assert_match(/\A\h{8}-/, booking.token)
    rooms(:cellar).update!(photo: "\x00\xff".b, features: "0xF", price: -3)
    assert_equal ["\x00\xff".b, "1111", -3], rooms(:cellar).reload.then { |r| [r.photo, r.features, r.price] }
    guests(:anna).update!(preferences: { "a \"b\"" => nil })
    assert_equal({ "a \"b\"" => nil }, guests(:anna).reload.preferences)
  end

  test "addresses and nicknames are unique in any case" do
    assert_equal guests(:zora), Guest.find_by(email: "zora@example.COM")
    twin = Guest.new(email: "ANNA@example.com", name: "Anna", nickname: "NIGHT OWL")
    assert_not twin.valid?
    assert_equal %i[email nickname], twin.errors.attribute_names
    assert_raises(ActiveRecord::RecordNotUnique) { twin.save!(validate: false) }
  end

  test "names sort as in German" do
    assert_equal %w[anna Özil Zora], Guest.order(:name).pluck(:name)
    assert_equal "Zora", Guest.maximum(:name)
  end

  test "operators of the indexed types find rows" do
    names = ->(*condition) { Guest.where(*condition).order(:name).pluck(:name) }
    assert_equal %w[Özil], names.call("preferences @> hstore(?, ?)", "pillow", "firm")
    assert_equal %w[Zora], names.call("profile @> ?", { visits: [2023] }.to_json)
    assert_equal %w[Özil Zora], names.call("languages && ARRAY[?]::varchar[]", %w[cs tr])
    assert_equal %w[Zora], names.call("last_address << ?", "192.168.0.0/16")
    assert_equal %w[Özil], names.call("nickname % ?", "erly bird")
    assert_equal [301], Room.where("place <@ ?", "main").pluck(:number)
    assert_equal [1], Room.free("2026-04-04", "2026-04-09").pluck(:number)
  end

  test "rooms are found by their descriptions" do
    Room.update_all("words = to_tsvector('english', description)")
    assert_equal [301], Room.about("mountain view").pluck(:number)
    assert_equal [1], Room.about("room -roof").pluck(:number)
  end

  test "constraints raise the errors of Rails" do
    in_savepoint = ->(&block) { Room.transaction(requires_new: true, &block) }
    assert_raises(ActiveRecord::InvalidForeignKey) { in_savepoint.call { rooms(:attic).delete } }
    assert_raises(ActiveRecord::StatementInvalid) { in_savepoint.call { Room.create!(number: 0) } }
    assert_raises(ActiveRecord::NotNullViolation) { in_savepoint.call { Room.create! } }
    assert_difference("Booking.count", -1) { guests(:zora).delete }
  end

  test "upserts, locks and joins work" do
    Room.upsert_all([{ number: 1, state: "dirty" }, { number: 2, state: "new" }], unique_by: :number)
    assert_equal({ "dirty" => 1, "new" => 1, "ready" => 1 }, Room.group(:state).count)
    stale = Booking.find(bookings(:spring).id)
    bookings(:spring).with_lock { bookings(:spring).update!(tickets: 1...3) }
    assert_raises(ActiveRecord::StaleObjectError) { stale.update!(tickets: 3...5) }
    assert_equal [301], Guest.eager_load(bookings: :room).find_by(name: "Zora").bookings.map { |one| one.room.number }
  end
end
